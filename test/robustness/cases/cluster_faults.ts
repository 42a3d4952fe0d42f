/**
 * Three processes run under load while they are killed, paused, cut off and slowed down. The clients' history is
 * recorded, and checked afterwards by Porcupine and other checkers. The faults act through a proxy, so the case needs
 * no root.
 */
import { goProgram } from "../../interop/tools.ts";
import { type Case, type Context } from "../context.ts";
import type { Cluster } from "../../interop/cluster/cluster.ts";
import { CLUSTER_SIZE, placeThree } from "../cluster/cluster.ts";
import { FAULTS, Scene, shuffled } from "../cluster/faults.ts";
import { History, type Verdict } from "../cluster/history.ts";
import type { FaultyNetwork } from "../cluster/network.ts";
import { ProxiedNetwork } from "../cluster/proxied_network.ts";

/** Each round uses a new cluster, and applies every fault once. */
const ROUNDS = 1;
const ROUNDS_LONG = 60;

export const clusterFaults: Case = {
  name: "cluster_faults",
  about: "kills, pauses, partitions and slow links through a proxy; the clients' history is linearizable",
  needs: [goProgram("history")],
  run: inRounds,
};

async function inRounds(context: Context): Promise<string> {
  let cluster: Cluster | undefined;
  const network = await ProxiedNetwork.start(context, CLUSTER_SIZE, (member) => cluster?.members[member]?.runningPid);
  const rounds = context.settings.rounds ?? (context.settings.isLong ? ROUNDS_LONG : ROUNDS);
  const total = {
    faults: 0,
    operations: 0,
    acknowledged: 0,
    inDoubt: 0,
    adopted: 0,
    reads: 0,
    events: 0,
    leases: 0,
    compactions: 0,
  };
  let longestMs = 0, longestDuring = "";
  for (let round = 1; round <= rounds; round++) {
    cluster = placeThree(context, { plans: network.plans, token: `round-${round}`, filePrefix: `round-${round}-` });
    try {
      await cluster.start();
      const verdict = await judged(context, cluster, network);
      total.faults += FAULTS.length;
      total.operations += verdict.operations;
      total.acknowledged += verdict.acknowledged;
      total.inDoubt += verdict.inDoubt;
      total.adopted += verdict.adopted;
      total.reads += verdict.serializable;
      total.events += verdict.events;
      total.leases += verdict.leases;
      total.compactions += verdict.compactions;
      if (verdict.longestWithoutWriteMs > longestMs) {
        longestMs = verdict.longestWithoutWriteMs;
        longestDuring = verdict.longestWithoutWriteDuring;
      }
    } catch (error) {
      throw new Error(`round ${round}, seed ${context.settings.seed}: ${(error as Error).message}`);
    }
    await cluster.stop();
  }
  return `${total.faults} faults; ${total.operations} operations, ${total.acknowledged} acknowledged, ` +
    `${total.inDoubt} in doubt of which ${total.adopted} took place, linearizable; ${total.reads} serializable reads, ` +
    `${total.events} watched events, ${total.leases} leases, ${total.compactions} compactions; at most ${longestMs} ms without a write (${longestDuring})`;
}

async function judged(context: Context, cluster: Cluster, network: FaultyNetwork): Promise<Verdict> {
  const history = new History(context, cluster.endpoints);
  await new Scene(cluster, network, history, context.random).play(shuffled(FAULTS, context.random));
  return await history.verdict();
}
