/**
 * One seed: every client runs the same program, on both transports, with one URL and with several. The runs share a cluster,
 * each below its own prefix.
 *
 * Releases have faults too, so results and states are compared with a reference: the last release, awaiting every call.
 * The current client's requests are compared with those of that release, and it may send fewer.
 */

import { connect } from "../../../src/client/grpc/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { POOLINGS, SimulatedFetch } from "../../simulation/programs/fetch.ts";
import { prepare } from "../../simulation/programs/life.ts";
import { ROOT_LOGIN, Stage } from "../../simulation/programs/stage.ts";
import { Random } from "../../simulation/world/random.ts";
import { drawProgram, SETTLE_MS, shown } from "./program.ts";
import { type Version, VERSIONS } from "../checkout.ts";
import { type Outcome, runProgram } from "./run.ts";

const LIFE_MS_MAX = 600_000;

interface Route {
  readonly transport: "gRPC" | "fetch";
  readonly urls: "one" | "several";
}

type Finding =
  & { readonly version: Version; readonly subject: string }
  & (
    /** The first item in which `version` differs from the reference. The history has every change of the subject's keys. */
    | { readonly aspect: "results" | "history" | "state"; readonly expected?: string; readonly actual?: string }
    /** The current client has sent more requests than `version`. */
    | { readonly aspect: "requests"; readonly method: string; readonly expected: number; readonly actual: number }
  );

export type Difference = { readonly seed: number } & Route & Finding;

type Stored = Record<"history" | "state", Record<string, string[]>>;
type Run = { readonly version: Version } & Outcome & Stored;

const ROUTES: readonly Route[] = [
  { transport: "gRPC", urls: "one" },
  { transport: "gRPC", urls: "several" },
  { transport: "fetch", urls: "one" },
  { transport: "fetch", urls: "several" },
];

/** Throws if a program crashes or hangs. */
export function compareClients(seed: number, tellsStory: boolean): Difference[] {
  const random = new Random(seed).branch("clients");
  const stage = new Stage(random.branch("stage"), tellsStory, 3);
  const steps = drawProgram(random.branch("program"));
  const pooling = random.pick(POOLINGS);
  const differences: Difference[] = [];
  stage.lab.start(async () => {
    const operator = connect(stage.endpoints, ROOT_LOGIN);
    await prepare(stage, operator);
    const run = async (version: Version, { transport, urls }: Route, awaitsAll = false): Promise<Run> => {
      const prefix = `<${awaitsAll ? "reference" : [version, transport, urls]}>/`;
      const read = await follow(operator, prefix);
      const outcome = await runProgram(stage, steps, {
        ...{ version, prefix, awaitsAll },
        urls: urls === "one" ? stage.endpoints.slice(0, 1) : stage.endpoints,
        fetch: transport === "fetch" ? new SimulatedFetch(false, pooling) : undefined,
      });
      await stage.sleep(SETTLE_MS);
      return { version, ...outcome, ...await read() };
    };
    const [reference, ...byRoute] = await Promise.all([
      run("released", ROUTES[0], true),
      ...ROUTES.map((route) => Promise.all(VERSIONS.map((one) => run(one, route)))),
    ]);
    for (const [index, runs] of byRoute.entries()) {
      const findings = runs.flatMap((one) => [...deviations(one, reference), ...extraRequests(runs[0], one)]);
      differences.push(...findings.map((finding) => ({ seed, ...ROUTES[index], ...finding })));
    }
    return 0;
  });
  if (!stage.cloud.run(() => stage.lab.exit !== undefined, LIFE_MS_MAX)) stage.fail("deadline", "a program hangs");
  for (const line of stage.story.lines) console.log(line);
  if (stage.violations.length > 0) throw new Error(`seed ${seed}: ${stage.violations.join("\n")}`);
  return differences;
}

/** Records the changes below `prefix`, until the function that it resolves to reads the final state. */
async function follow(operator: Client, prefix: string): Promise<() => Promise<Stored>> {
  const stored: Stored = { history: {}, state: {} };
  const watch = operator.watch(prefix);
  const add = (aspect: keyof Stored, key: string, text: string) =>
    (stored[aspect][key.split("/")[1]] ??= []).push(text);
  const following = (async () => {
    for await (const event of watch) {
      if (event.type === "put") add("history", event.entry.key, shown(event.entry));
      else if (event.type === "delete") add("history", event.key, "deleted");
    }
  })();
  await watch.begun;
  return async () => {
    for (const entry of await operator.list(prefix)) add("state", entry.key, shown(entry));
    await Promise.all([watch.return(), following]);
    return stored;
  };
}

function* deviations(run: Run, reference: Run): Generator<Finding> {
  for (const aspect of ["results", "history", "state"] as const) {
    for (const subject of Object.keys({ ...reference[aspect], ...run[aspect] })) {
      const expected = reference[aspect][subject] ?? [];
      const actual = run[aspect][subject] ?? [];
      const at = [...expected, undefined].findIndex((item, i) => item !== actual[i]);
      if (at >= 0) yield { version: run.version, subject, aspect, expected: expected[at], actual: actual[at] };
    }
  }
}

function* extraRequests(current: Run, release: Run): Generator<Finding> {
  // A release that has left other data has had other work to do.
  const hasSameData = (subject: string) => Bun.deepEquals(current.history[subject], release.history[subject]);
  for (const [name, actual] of Object.entries(current.requests)) {
    const [subject, method] = name.split(" ");
    const expected = release.requests[name] ?? 0;
    if (actual > expected && hasSameData(subject)) {
      yield { version: release.version, subject, aspect: "requests", method, expected, actual };
    }
  }
}
