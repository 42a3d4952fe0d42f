import { join } from "node:path";
import { connect } from "../../../src/client/grpc/mod.ts";
import { until } from "../../harness/until.ts";
import { Process } from "../../processes/process.ts";
import type { Cluster } from "../../interop/cluster/cluster.ts";
import { CLUSTER_SIZE, placeThree } from "../cluster/cluster.ts";
import { ProxiedNetwork } from "../cluster/proxied_network.ts";
import { type Case, check } from "../context.ts";

export const proxyFailover: Case = {
  name: "proxy_failover",
  about: "an idle gRPC proxy leaves each member that is partitioned or hangs, and its watch and lease continue",
  isTimed: true,
  async run(context) {
    const network = await ProxiedNetwork.start(context, CLUSTER_SIZE, (member) => cluster.members[member].runningPid);
    const cluster: Cluster = placeThree(context, { plans: network.plans });
    const port = context.takePort();
    const address = `127.0.0.1:${port}`;
    await cluster.start();
    const args = ["grpc-proxy", "start", `--listen-addr=${address}`, `--endpoints=${cluster.endpoints}`];
    const proxy = new Process(join(context.directory, "proxy.log")).launch([...context.settings.subject, ...args]);
    context.onEnd(async () => void await proxy.stop("SIGKILL"));
    await proxy.listensAt(port);
    await using etcd = connect(address);
    const lease = await etcd.lease(10);
    const watch = etcd.watch("key", { signal: AbortSignal.timeout(240_000) });
    await watch.begun;

    for (const fault of ["partition", "hang"]) {
      for (const [number, member] of cluster.members.entries()) {
        const logs = (text: string) =>
          until(() => proxy.logLines().findLast((line) => line.includes(member.endpoint))?.includes(text), text);
        if (fault === "hang") member.signal("SIGSTOP");
        else await network.isolate(number);
        await logs("fails its health checks");
        for (let i = 0; i < 2 * CLUSTER_SIZE; i++) {
          const revision = await etcd.put("key", fault, { lease, signal: AbortSignal.timeout(3000) });
          const { value: event } = await watch.next();
          check(event?.revision === revision, `during a ${fault}, the watch has missed revision ${revision}`);
        }
        member.signal("SIGCONT");
        await network.heal();
        await logs("serves again");
      }
    }
    return "";
  },
};
