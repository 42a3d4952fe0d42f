/** A member may be stopped at any step of installing the leader's snapshot. */
import { expect, test } from "bun:test";
import type { MemberOptions } from "../../../src/member/mod.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";
import type { Operation } from "../../harness/simulated_disk.ts";
import { put, untilEqual, valueAt } from "../cluster_support.ts";

const isOfWal = ({ path }: Operation) => path.includes("/wal");
const isReplacement = ({ kind, path }: Operation) => kind === "rename" && path.endsWith(".snap.db");

/**
 * A follower has applied an entry that its database lacks, and has then missed so many that it gets a snapshot. The
 * install stalls at the first operation that `isStalled` selects, until `resume` is called. The write of the follower's
 * lineage file, if `options` bring one about, stalls until `resumeLineage` is called.
 */
async function stallInstall(isStalled: (operation: Operation) => boolean, options: Partial<MemberOptions> = {}) {
  const cluster = await SimulatedCluster.start(3, { snapshotCatchUpEntries: 10 });
  const leader = await cluster.untilLeader();
  const [slow] = cluster.others(leader);
  const install = Promise.withResolvers<void>();
  const lineage = Promise.withResolvers<void>();
  let hasStalled = false;
  const latency = (operation: Operation) => {
    if (operation.kind === "rename" && operation.path.endsWith("lineage")) return lineage.promise;
    if (!slow.member?.impairments.has("INSTALLING_SNAPSHOT") || !isStalled(operation)) return Promise.resolve();
    hasStalled = true;
    return install.promise;
  };
  cluster.crash(slow, { seed: 1, latency });
  await cluster.clock.run(cluster.begin(slow, options));
  await cluster.healthy();
  // A grant creates no revision, so nothing else keeps the old state from being appended to the received file.
  await cluster.grant(slow, 1n, 3600);
  cluster.isolate(slow);
  for (let i = 0; i < 150; i++) await put(cluster, leader, `key${i}`, "value");
  cluster.network.heal();
  await cluster.until(() => hasStalled);
  return { cluster, slow, resume: install.resolve, resumeLineage: lineage.resolve };
}

test.each([
  ["the WAL records the snapshot", isOfWal],
  ["the received file replaces the database", isReplacement],
])("a stop does not save the old state while %s", async (_, isStalled) => {
  const { cluster, slow, resume } = await stallInstall(isStalled);
  cluster.clock.after(100, resume);
  await cluster.stop(slow);
  cluster.network.filter = () => false;
  await cluster.restart(slow);
  expect([valueAt(slow, "key149"), slow.fatal]).toEqual(["value", []]);
  cluster.network.filter = () => true;
  await untilEqual(cluster);
  await cluster.stopAll();
});

test("an install that a stop interrupts is no failure, even while the stop still waits for another file", async () => {
  const corruptionChecks = { checksAtStart: true, compactionIntervalMs: 0, intervalMs: 0 };
  const { cluster, slow, resume, resumeLineage } = await stallInstall(isReplacement, { corruptionChecks });
  expect(slow.running.hasAgreed).toBe(false);
  cluster.clock.after(100, resume);
  cluster.clock.after(200, resumeLineage);
  await cluster.stop(slow);
  expect(slow.fatal).toEqual([]);
  await cluster.stopAll();
});
