/**
 * A bad history shows that the judge can fail. This case shows that the load provokes such a history, and records it: three
 * real members run with a seeded fault, and the judge must name the violation that the fault causes.
 */
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { Traffic } from "../../interop/cluster/traffic.ts";
import { goProgram } from "../../interop/tools.ts";
import { buildSeeded, type SeededFault } from "../../runner/mod.ts";
import { CLUSTER_SIZE, placeThree } from "../cluster/cluster.ts";
import { FAULTS, Scene } from "../cluster/faults.ts";
import { ProxiedNetwork } from "../cluster/proxied_network.ts";
import { type Case, check, type Context } from "../context.ts";

/** `kind` is one of those in test/interop/judge/verdict.go. */
const SEEDED: readonly (SeededFault & { readonly kind: string })[] = [
  {
    name: "read-without-quorum",
    file: "member/facade/state_reads.ts",
    before: "request.serializable || requests.canReadNow",
    after: "true",
    kind: "a revision is stale",
  },
  {
    name: "read-the-present-if-compacted",
    file: "member/facade/state_reads.ts",
    before: "revision === request.revision ? request : { ...request, revision }",
    after: "{ ...request, revision: revision < store.compactRevision ? headRevision : revision }",
    kind: "a revision has two contents",
  },
  {
    name: "count-versions-wrongly",
    file: "state/mvcc/write_transaction.ts",
    before: "view.version + 1",
    after: "view.version + 2",
    kind: "a key is not linearizable",
  },
  {
    name: "find-values-unequal",
    file: "state/apply/txn_compare.ts",
    before: "compareBytes(record.value(), compare.value)",
    after: "1",
    kind: "a key is not linearizable",
  },
  {
    name: "drop-an-event",
    file: "state/watch/registry.ts",
    before: "watcher.minRevision > batch.lastMain",
    after: "watcher.minRevision > batch.lastMain || revision % 100 === 0",
    kind: "a watch has a gap",
  },
  {
    name: "expire-leases-early",
    file: "state/lease/schedule.ts",
    before: "now + lease.refreshTtl * 1000",
    after: "now + lease.refreshTtl * 300",
    kind: "a lease ends early",
  },
];
const PARTITIONS = FAULTS.filter(({ name }) => ["the leader is cut off", "a follower is cut off"].includes(name));
/** The load compacts all but the last 200 revisions. A slow machine writes fewer than that during the partitions. */
const REVISION_MIN = 1000;

export const historySeeded: Case = {
  name: "history_seeded",
  about: "the load of cluster_faults and the judge find each fault that a changed executable has",
  needs: [goProgram("traffic"), goProgram("judge")],
  async run(context) {
    check(PARTITIONS.length === 2, "a partition has been renamed");
    const commandWith = buildSeeded(join(context.directory, "build"), SEEDED);
    for (const fault of SEEDED) {
      const kinds = await violationsWith(context, fault.name, commandWith(fault));
      check(kinds.has(fault.kind), `${fault.name} does not give "${fault.kind}", but: ${[...kinds].join("; ")}`);
    }
    return SEEDED.map(({ name, kind }) => `${name}: ${kind}`).join("; ");
  },
};

async function violationsWith(context: Context, name: string, command: readonly string[]): Promise<Set<string>> {
  const network = await ProxiedNetwork.start(context, CLUSTER_SIZE, (member) => cluster.members[member]?.runningPid);
  const plans = Object.fromEntries(Object.entries(network.plans).map(([i, plan]) => [i, { ...plan, command }]));
  const cluster = placeThree(context, { plans, token: name, filePrefix: `${name}-` });
  await cluster.start();
  const traffic = await Traffic.start(context, cluster, ["--profile=faults"]);
  await new Scene(cluster, network, traffic, context.random).play(PARTITIONS);
  await until(
    async () => Number((await cluster.status(cluster.members[0]!)).header.revision) >= REVISION_MIN,
    `revision ${REVISION_MIN}`,
    { pollMs: 500 },
  );
  const { violations } = await traffic.finish();
  await cluster.stop();
  return new Set(violations.map(({ kind }) => kind));
}
