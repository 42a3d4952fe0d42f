/**
 * Greedy clients that compete for a member's time beside its real work. Their steps go through the member's own scheduler
 * and cost simulated time, so every other checker also judges a member under that load.
 */

import { Scheduler } from "../../../src/transport/admission/scheduler.ts";
import { TimeAccount } from "../../../src/transport/admission/time_account.ts";
import { checkFairness, checkStarvation, type Contestant } from "../checkers/scheduling.ts";
import type { Process } from "./machine.ts";
import type { Random } from "./random.ts";
import type { World } from "./world.ts";

const CONTEST_COUNT = 3;
const CONTEST_MS = 300;

/** Plans contests on random members between the two times. */
export function planContests(world: World, random: Random, startMs: number, endMs: number): void {
  const periodMs = (endMs - startMs) / CONTEST_COUNT;
  for (let i = 0; i < CONTEST_COUNT; i++) {
    world.scheduler.at(startMs + i * periodMs + random.between(0, periodMs / 2), () => {
      const process = world.readyProcess(random);
      process?.time.run(0, () => runContest(world, process, random));
    });
  }
}

function runContest(world: World, { time, machine }: Process, random: Random): void {
  const scheduler = Scheduler.of(time);
  const contestants: Contestant[] = [];
  const steps: number[] = [];
  const startMs = time.monotonicMs();
  let spentMs = 0;
  let isOver = false;
  const enter = (owner: Contestant["owner"], stepMs: number) => {
    const index = contestants.push({ owner, stepMs }) - 1;
    return () => {
      if (isOver) return "done";
      steps.push(index);
      time.spend(stepMs);
      spentMs += stepMs * machine.time.rate;
      return "running";
    };
  };
  for (let client = random.within(2, 4) - 1; client >= 0; client--) {
    const account = new TimeAccount();
    for (let left = random.within(1, 3); left > 0; left--) {
      scheduler.submit(new TimeAccount(account), { step: enter(client, random.between(0.1, 1.5)) });
    }
  }
  scheduler.submit(undefined, { step: enter("background", random.between(0.1, 1)) });
  // As the member's loop does, it asks the event loop for each of its turns.
  const takeTurn = enter("consensus", 0);
  const loop = () => takeTurn() === "running" && time.defer(loop);
  time.defer(loop);
  world.story.tell(() => `${machine.name} has ${contestants.length} greedy jobs`);

  time.after(CONTEST_MS, () => {
    isOver = true;
    const unexplainedMs = Math.abs(time.monotonicMs() - startMs - spentMs);
    const record = { name: machine.name, contestants, steps, unexplainedMs };
    if (unexplainedMs < 1) world.coverage.count("contests without a pause");
    for (const text of checkStarvation(record).violations) world.violation(`starvation: ${text}`);
    for (const text of checkFairness(record).violations) world.violation(`fairness: ${text}`);
  });
}
