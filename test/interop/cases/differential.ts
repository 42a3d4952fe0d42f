import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import { etcdCommand } from "../process.ts";
import { SMALL_CACHE_FLAGS, withColdReads } from "../small_cache.ts";
import { programPath } from "../tools.ts";
import type { Case, Context } from "../context.ts";

/** The longest a run of 100,000 operations may take on a slow machine. */
const TIMEOUT_MS = 20 * 60_000;
const SHORT_OPERATION_COUNT = 10_000;
/** The run with a small cache has this share of the operations, since each takes longer. */
const SMALL_CACHE_SHARE = 1 / 10;
/** Enough for several checkpoints between two restarts. */
const SMALL_CACHE_OPERATIONS_MIN = 4000;
/** The maximum number of operations in each run through the proxy. */
const PROXY_OPERATIONS_MAX = 5000;
/** The run with users has this share of the proxy's operations. */
const PROXY_ACCESS_SHARE = 1 / 3;

export const differential: Case = {
  name: "differential",
  isTimed: true,
  about: "a long random sequence of requests, restarts inside it, answered as etcd answers it",
  run: (context) => compareWithEtcd(context, context.settings.subject, context.settings.operations),
};

export const differentialShort: Case = {
  name: "differential_short",
  isGate: true,
  about: "a short sequence of that kind, in which no lease can expire",
  run: (context) => compareWithEtcd(context, context.settings.subject, SHORT_OPERATION_COUNT, "--untimed"),
};

export const differentialSmallCache: Case = {
  name: "differential_small_cache",
  about: "the same with large values and a cache of a few; no read blocks the member",
  isTimed: true,
  run(context) {
    const { subject, operations, port } = context.settings;
    const count = Math.max(SMALL_CACHE_OPERATIONS_MIN, Math.ceil(operations * SMALL_CACHE_SHARE));
    const run = compareWithEtcd(
      context,
      [subject, ...SMALL_CACHE_FLAGS].join(" "),
      count,
      "--large-values",
      "--restarts=2",
    );
    return withColdReads(`http://127.0.0.1:${port + 2}`, join(context.directory, "subject.etcd"), run);
  },
};

export const differentialProxy: Case = {
  name: "differential_proxy",
  about: "the same by several clients through the gRPC proxy, in front of Keelson and of etcd, and with users",
  isTimed: true,
  async run(context) {
    const { subject, operations } = context.settings;
    const flags = ["--proxy", `${subject} grpc-proxy start`, "--clients=4", "--restarts=1"];
    const count = Math.min(operations, PROXY_OPERATIONS_MAX);
    const outcomes: string[] = [];
    for (const member of [subject, `${etcdCommand()} --unsafe-no-fsync`]) {
      outcomes.push(await compareWithEtcd(context, member, count, ...flags));
    }
    // Without the last flag, Keelson deliberately cancels a watch when its permission is revoked.
    const guarded = `${subject} --bcrypt-cost 4 --unsafe-no-fsync --auth-keep-watches`;
    outcomes.push(await compareWithEtcd(context, guarded, Math.ceil(count * PROXY_ACCESS_SHARE), "--access", ...flags));
    return outcomes.join("; ");
  },
};

export async function compareWithEtcd(
  context: Context,
  subject: string,
  operations: number,
  ...flags: string[]
): Promise<string> {
  const { seed, port } = context.settings;
  // This case does not test etcd's durability, and a killed process does not lose the page cache.
  const reference = `${etcdCommand()} --unsafe-no-fsync --bcrypt-cost 4`;
  const { stdout } = await executeOrThrow(programPath("differential"), [
    ...["--reference", reference, "--subject", subject, "--dir", context.directory],
    ...["--seed", String(seed), "--ops", String(operations), "--port", String(port), ...flags],
  ], { timeoutMs: TIMEOUT_MS });
  const outcome = stdout.split("\n").find((line) => line.startsWith("no difference"));
  return `seed ${seed}: ${outcome}`;
}
