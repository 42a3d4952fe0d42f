/**
 * Searches for reads of released and uninitialized buffers. It tests the sources, so it ignores --subject.
 *
 * A released buffer keeps its bytes until it is reused, so code that still reads it usually works. This case builds an
 * executable that overwrites each buffer at its release, fills uninitialized ones, and asserts that pooled ones are not
 * written while they are free. Three members then take values of 1 byte to 1.2 MB over gRPC, Connect, gRPC-Web, the
 * gateway and `/kv`, and every byte of their lists and events is checked. A short differential run against etcd
 * follows. The case does not cover TLS, peer snapshots or the gRPC proxy.
 *
 * The build rewrites a copy of `src`, and fails if a rewrite no longer matches or has a type error. Give a new pool or
 * reused buffer a row in test/interop/poison/build.ts.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Random } from "../../simulation/world/random.ts";
import { Cluster, STEADY } from "../cluster/cluster.ts";
import type { Case, Context } from "../context.ts";
import { buildPoisoned } from "../poison/build.ts";
import { PROTOCOLS } from "../poison/protocols.ts";
import { Writer } from "../poison/writer.ts";
import { SMALL_CACHE_FLAGS } from "../small_cache.ts";
import { compareWithEtcd } from "./differential.ts";

const ROUND_COUNT = 4;
const PUTS_PER_ROUND = 20;
const DIFFERENTIAL_OPERATIONS = 2000;

export const poisonedBuffers: Case = {
  name: "poisoned_buffers",
  about: "a build that overwrites released and uninitialized buffers serves the right bytes in every protocol",
  isTimed: true,
  async run(context) {
    const executable = buildPoisoned(join(context.directory, "build"));
    const load = await loadCluster(context, executable);
    // Transactions, leases and etcd's own Watch are left to the differential test.
    const subject = [executable, ...SMALL_CACHE_FLAGS].join(" ");
    const flags = ["--large-values", "--restarts=1"];
    return `${load}; ${await compareWithEtcd(context, subject, DIFFERENTIAL_OPERATIONS, ...flags)}`;
  },
};

async function loadCluster(context: Context, executable: string): Promise<string> {
  const auditLog = join(context.directory, "audit.log");
  const cluster = await Cluster.start(context, [
    { flags: ["--audit-log", auditLog] },
    { flags: ["--front-threads", "2"] },
    { flags: SMALL_CACHE_FLAGS },
  ], { defaults: { command: [executable] }, flags: ["--http-keys", ...STEADY] });
  const random = new Random(context.settings.seed);
  const writers = Object.entries(PROTOCOLS).map(([name, open]) =>
    new Writer(`${name}/`, cluster.members.map(({ url }) => open(url)), random.branch(name))
  );

  await Promise.all(writers.map((writer) => writer.watch()));
  for (let round = 0; round < ROUND_COUNT; round++) {
    // The compaction releases slabs while the next writes take new ones.
    const { revision } = (await cluster.status(cluster.members[0])).header;
    const compaction = round > 0 && cluster.etcdctl("compact", revision!);
    await Promise.all([compaction, ...writers.map((writer) => writer.write(PUTS_PER_ROUND))]);
  }
  for (const writer of writers) writer.stopWatching();
  await cluster.compare();

  // What the members have written to their disks must be intact too.
  await cluster.stop("SIGTERM");
  await cluster.start();
  for (const { url } of cluster.members) await Promise.all(writers.map((writer) => writer.check(PROTOCOLS.grpc(url))));
  await cluster.compare();
  await cluster.stop("SIGTERM");
  const putCount = writers.length * ROUND_COUNT * PUTS_PER_ROUND;
  const auditedCount = readFileSync(auditLog, "utf8").trimEnd().split("\n").map((line) => JSON.parse(line)).length;
  const megabytes = Math.round(writers.reduce((sum, { writtenSize }) => sum + writtenSize, 0) / 1e6);
  return `${putCount} puts of ${megabytes} MB in ${writers.length} protocols, ${auditedCount} audit records`;
}
