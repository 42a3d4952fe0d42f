import type { Case } from "../context.ts";
import { Cluster, HASTY } from "../cluster/cluster.ts";

export const clusterUnix: Case = {
  name: "cluster_unix",
  about: "members of both programs that reach each other by unix:// URLs; one is killed, and one joins",
  release: "its environment is rare",
  async run(context) {
    const flags = [HASTY];
    const cluster = await Cluster.start(context, ["etcd", "subject", "subject"], { flags, hasUnixSockets: true });
    const killed = cluster.members[1]!;
    await killed.stop("SIGKILL");
    await cluster.ask("kv/put", { key: btoa("key"), value: btoa("value") });
    // The socket file of the killed process still exists.
    await cluster.restart(killed);
    await (await cluster.add("subject")).ready();
    return await cluster.compare();
  },
};
