/**
 * Three processes run under load while they are killed, paused, cut off and slowed down. The clients' history is
 * recorded, and checked afterwards by test/interop/judge. The faults act through a proxy, so the case needs no root.
 */
import { goProgram } from "../../interop/tools.ts";
import { type Case, check, type Context } from "../context.ts";
import type { Cluster } from "../../interop/cluster/cluster.ts";
import { Traffic } from "../../interop/cluster/traffic.ts";
import { describeCounts, expectSound } from "../../interop/history/verdict.ts";
import { CLUSTER_SIZE, placeThree } from "../cluster/cluster.ts";
import { FAULTS, Scene, shuffled } from "../cluster/faults.ts";
import { ProxiedNetwork } from "../cluster/proxied_network.ts";

/** Each round uses a new cluster, and applies every fault once. */
const ROUNDS = 1;
const ROUNDS_LONG = 60;

export const clusterFaults: Case = {
  name: "cluster_faults",
  about: "kills, pauses, partitions and slow links through a proxy; the clients' history is linearizable",
  needs: [goProgram("traffic"), goProgram("judge")],
  run: inRounds,
};

async function inRounds(context: Context): Promise<string> {
  let cluster: Cluster | undefined;
  const network = await ProxiedNetwork.start(context, CLUSTER_SIZE, (member) => cluster?.members[member]?.runningPid);
  const rounds = context.settings.rounds ?? (context.settings.isLong ? ROUNDS_LONG : ROUNDS);
  const counts: Record<string, number> = {};
  let longest = { pauseMs: 0, pauseDuring: "" };
  for (let round = 1; round <= rounds; round++) {
    cluster = placeThree(context, { plans: network.plans, token: `round-${round}`, filePrefix: `round-${round}-` });
    try {
      await cluster.start();
      const traffic = await Traffic.start(context, cluster, ["--profile=faults"]);
      await new Scene(cluster, network, traffic, context.random).play(shuffled(FAULTS, context.random));
      const result = await traffic.finish();
      expectSound(result, [
        "writes",
        "reads",
        "serializableReads",
        "inDoubt",
        "events",
        "leases",
        "keepAlives",
        "expiries",
      ]);
      check(result.failures === undefined, `${result.failures?.join("\n")}`);
      check(result.compactions > 0, "no compaction has succeeded");
      check(result.compactedReads > 0, "no read of a compacted revision was refused");
      await cluster.compare();
      for (const [name, count] of Object.entries(result.counts)) counts[name] = (counts[name] ?? 0) + count;
      if (result.pauseMs > longest.pauseMs) longest = result;
    } catch (error) {
      throw new Error(`round ${round}, seed ${context.settings.seed}: ${(error as Error).message}`);
    }
    await cluster.stop();
  }
  return `${rounds * FAULTS.length} faults; ${describeCounts({ counts })}; ` +
    `at most ${longest.pauseMs} ms without a write (${longest.pauseDuring})`;
}
