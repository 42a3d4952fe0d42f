/** One program, run by one version of the client in a simulated process of its own. */

import { join } from "node:path";
import { latin1 } from "../../../src/base/bytes.ts";
import type { EtcdError } from "../../../src/client/mod.ts";
import { current } from "../../simulation/os/current.ts";
import { Process } from "../../simulation/os/mod.ts";
import type { SimulatedFetch } from "../../simulation/programs/fetch.ts";
import { LOGIN } from "../../simulation/programs/program.ts";
import type { Stage } from "../../simulation/programs/stage.ts";
import { type Scope, SETTLE_MS, type Step } from "./program.ts";
import { checkoutOf, type Version, VERSIONS } from "../checkout.ts";

/**
 * `fetch` gives overlapping requests a connection each, so one may pass another while that connects. Here they leave further
 * apart than a handshake takes on the clients' links, and so arrive in the order in which the client has sent them.
 */
const LINK_MS = 0.01;
const FETCH_GAP_MS = 0.1;

export interface Setup {
  readonly version: Version;
  readonly urls: readonly string[];
  /** Undefined: gRPC. */
  readonly fetch: SimulatedFetch | undefined;
  /** The prefix of all its keys, in the form `<name>/`. The subject follows it. */
  readonly prefix: string;
  readonly awaitsAll: boolean;
}

export interface Outcome {
  /** The results by subject, in the order of the calls. */
  readonly results: Record<string, string[]>;
  /**
   * The number of requests by subject and method, as in "keys Put". A request that names no key of the program has the
   * subject "client".
   */
  readonly requests: Record<string, number>;
}

const outcomes = new WeakMap<Process, Outcome>();

function countRequest(path: string, message: Uint8Array): void {
  const requests = outcomes.get(current!)?.requests;
  // Over Connect, one request may name the keys of all watchers.
  const name = path.includes(".Watch/")
    ? "client Watch"
    : `${/>\/([a-z]+)\//.exec(latin1(message))?.[1] ?? "client"} ${path.split("/").at(-1)}`;
  if (requests) requests[name] = (requests[name] ?? 0) + 1;
}

function load(version: Version) {
  const library: Scope["library"] = require(join(checkoutOf(version), "src/client/mod.ts"));
  const grpc: typeof import("../../../src/client/grpc/mod.ts") = require(
    join(checkoutOf(version), "src/client/grpc/mod.ts"),
  );
  // On the prototype, since a client may make further transports by itself.
  const { prototype } = grpc.GrpcTransport;
  const { open } = prototype;
  prototype.open = function (path, ...rest) {
    const call = open.call(this, path, ...rest);
    return { ...call, send: (message) => (countRequest(path, message), call.send(message)) };
  };
  const { listen } = prototype;
  prototype.listen &&= function (this: typeof prototype, onHeartbeat) {
    countRequest("heartbeats", new Uint8Array(0));
    listen.call(this, onHeartbeat);
  };
  return { library, grpc };
}

const MODULES = new Map(VERSIONS.map((version) => [version, load(version)]));

/** Called in the stage's `lab`. */
export function runProgram(stage: Stage, steps: readonly Step[], setup: Setup): Promise<Outcome> {
  const process = new Process(stage.laptop, []);
  const outcome: Outcome = { results: {}, requests: {} };
  const { network } = stage.cloud;
  outcomes.set(process, outcome);
  for (const { node } of stage.computers) {
    for (const link of [network.link(node, process.node), network.link(process.node, node)]) {
      link.delayMinMs = link.delayMaxMs = LINK_MS;
    }
  }
  let leaveMs = 0;
  process.fetch = async (url, init) => {
    countRequest(url, init.body as Uint8Array);
    leaveMs = Math.max(stage.nowMs, leaveMs + FETCH_GAP_MS);
    await new Promise<void>((resolve) => process.time.run(leaveMs - stage.nowMs, resolve));
    init.signal!.throwIfAborted();
    return await setup.fetch!.fetch(url, init);
  };
  process.start(() => runSteps(stage, steps, setup, outcome.results).then(() => 0));
  return new Promise((resolve) => process.onExit(stage.lab, () => resolve(outcome)));
}

async function runSteps(
  stage: Stage,
  steps: readonly Step[],
  setup: Setup,
  results: Outcome["results"],
): Promise<void> {
  const { library, grpc } = MODULES.get(setup.version)!;
  const { time, timeouts, sockets } = current!;
  const etcd = (setup.fetch ? library : grpc).connect(setup.urls, stage.hasUsers ? LOGIN : {});
  const sleep = (ms: number) => new Promise<void>((resolve) => time.after(ms, resolve));
  const record = async (subject: string, title: string, call: () => unknown): Promise<void> => {
    const list = results[subject] ??= [];
    const index = list.push(`${title}: pending`) - 1;
    stage.story.tell(() => `${setup.prefix} ${title}`);
    try {
      list[index] = `${title}: ${JSON.stringify(await call())}`;
    } catch (error) {
      const { name, code, applied } = error as EtcdError;
      if (name !== "EtcdError" && name !== "ValueError") stage.fail("crash", `${setup.prefix} ${title}: ${error}`);
      list[index] = `${title}: ${[name, code, applied]}`;
    }
    stage.story.tell(() => `${setup.prefix} ${list[index]}`);
  };
  const scope: Scope = { etcd, library, sleep, background: (work) => void record("keys", "loop", () => work) };
  const pending = new Map<string, { readonly lane: string | undefined; readonly done: Promise<unknown> }>();
  for (const [index, step] of steps.entries()) {
    if ("pauseMs" in step) {
      await sleep(step.pauseMs);
      continue;
    }
    const { title, name, value, action: { subject, lane, run } } = step;
    const before = pending.get(subject);
    const prefix = `${setup.prefix}${subject}/`;
    if (lane === undefined || lane !== before?.lane) await before?.done;
    if (lane === undefined) await sleep(SETTLE_MS);
    const call = record(
      subject,
      `${index} ${title} (${name}, ${value})`,
      () => run(scope, { prefix, name, key: prefix + name, value }),
    );
    pending.set(subject, { lane, done: Promise.all([before?.done, lane ? call : call.then(() => sleep(SETTLE_MS))]) });
    if (step.isAwaited || setup.awaitsAll) await call;
  }
  await Promise.all([...pending.values()].map(({ done }) => done));

  // close() meets the handles that are still open, a lock that waits, and a read in flight.
  const key = `${setup.prefix}close/a`;
  await etcd.put(`${key}/holder`, "");
  void record("close", "a waiting lock", () => etcd.lock(key));
  await sleep(SETTLE_MS);
  void record("close", "a pending get", () => etcd.get(key));
  await record("close", "close", () => etcd.close());
  await record("close", "a later put", () => etcd.put(key, ""));
  await record("close", "lost", () => [scope.lease, scope.lock, scope.leadership].map((one) => one?.lost.reason?.code));
  await sleep(1);
  await record("close", "timers and sockets", () => [timeouts.size, setup.fetch?.openCount ?? sockets.size]);
}
