/** One seed: all stories run side by side in one simulated process, against one member. */

import { connect } from "../../../src/client/grpc/mod.ts";
import { Computer, Process } from "../../simulation/os/mod.ts";
import { POOLINGS, SimulatedFetch } from "../../simulation/programs/fetch.ts";
import { Stage } from "../../simulation/programs/stage.ts";
import { Random } from "../../simulation/world/random.ts";
import { STORIES } from "./stories.ts";

const LIFE_MS_MAX = 120_000;

export interface Outcome {
  readonly seed: number;
  readonly title: string;
  /** "passed", or why the story has failed. */
  verdict: string;
}

/** Throws if the member crashes. */
export function runStories(seed: number): Outcome[] {
  const stage = new Stage(new Random(seed), false, 1);
  const [memberUrl] = stage.endpoints;
  const process = new Process(new Computer(stage.cloud, "service"), [], { isServer: true });
  const outcomes = STORIES.map(({ title }) => ({ seed, title, verdict: "it does not end" }));
  process.fetch = new SimulatedFetch(false, POOLINGS[seed % POOLINGS.length]).fetch;
  process.start(async () => {
    await using first = connect(memberUrl, { connectTimeoutMs: LIFE_MS_MAX });
    await first.get("the member serves");
    await Promise.all(STORIES.map(async ({ run }, index) => {
      outcomes[index].verdict = await run(memberUrl).then(() => "passed", (error) => `${error.stack}`);
    }));
    return 0;
  });
  stage.cloud.run(() => process.exit !== undefined, LIFE_MS_MAX);
  if (stage.violations.length > 0) throw new Error(`seed ${seed}: ${stage.violations.join("\n")}`);
  return outcomes;
}
