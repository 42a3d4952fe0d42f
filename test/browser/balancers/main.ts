/**
 * `npm run test:balancers`: services and pages behind one URL, while a member is killed, frozen or partitioned. It fails if a
 * client loses a lock, a registration or a change, or does not become current. It prints the times, and does not judge them.
 * A last round, "etcdctl-partitioned", checks the manual's setting that moves etcd's clients away from a member.
 *
 *   --only TEXT  the rounds whose name contains this, such as "leader-frozen"
 *
 * Needs root, Node.js, Go and Chromium. It runs in a network namespace of its own, so it can use fixed ports.
 */

import { readOptions } from "../../harness/options.ts";
import { goProgram } from "../../interop/tools.ts";
import type { PodContext } from "../../robustness/pods/pod_network.ts";
import { Deployment, FAULTS, gaugeOf } from "./deployment.ts";
import { checkEtcdClientMoves } from "./etcd_client.ts";
import { Fleet } from "./fleet.ts";
import { runIsolated } from "./isolated.ts";
import { KINDS, Round } from "./round.ts";

const flags = readOptions({ only: { type: "string", default: "" } });
const rounds = FAULTS.flatMap((fault) =>
  ["follower", "leader"].map((role) => ({ fault, role, name: `${role}-${fault}` }))
)
  .filter(({ name }) => name.includes(flags.only));
const hasEtcdRound = "etcdctl-partitioned".includes(flags.only);
if (rounds.length === 0 && !hasEtcdRound) throw new Error(`no round is named like ${flags.only}`);

const printRow = (...cells: string[]): void => console.log(`| ${cells.join(" | ")} |`);
const seconds = (ms: number): string => ms === Infinity ? "waits" : (ms / 1000).toFixed(1);

async function run(context: PodContext): Promise<void> {
  const deployment = await Deployment.startInPods(context);
  const { cluster, balancers } = deployment;
  const fleet = new Fleet();
  await balancers.start();
  await fleet.start(context);
  console.log("Seconds until the balancer notices, and from then until the last client of each kind is current:\n");
  printRow("member", "balancer", "notices", ...KINDS);
  printRow(...Array(3 + KINDS.length).fill("---"));
  const problems: string[] = [];
  for (const { fault, role, name } of rounds) {
    const leading = await Promise.all(cluster.members.map((member) => gaugeOf(member, "etcd_server_is_leader")));
    const round = new Round(deployment, fleet, cluster.members[leading.indexOf(Number(role === "leader"))], name);
    for (const { balancer, noticedMs, currentMs } of await round.run(fault)) {
      printRow(`${role} ${fault}`, balancer, balancer === "nginx" ? "" : seconds(noticedMs), ...currentMs.map(seconds));
    }
    for (const problem of round.problems) console.error(problem);
    if (round.problems.length > 0) problems.push(name);
    // The next round begins without connections, and without a member that nginx still avoids.
    await balancers.stop();
    await balancers.start();
  }
  if (problems.length > 0) throw new Error(`these rounds failed: ${problems.join(", ")}`);
  if (hasEtcdRound) await checkEtcdClientMoves(context, deployment);
  console.log("\nok     no lock, registration or change was lost");
}

await runIsolated([goProgram("etcdctl")], run);
