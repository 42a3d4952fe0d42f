import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { delay } from "../../harness/until.ts";
import { placeThree, withClient, works } from "../cluster/cluster.ts";
import { type Case, check } from "../context.ts";

/** With the default timeout, an election begins within 2 s. */
const PAUSE_MS = 2500;
const FLAGS = ["--election-timeout=10000", "--heartbeat-interval=200"];

export const clusterTimeouts: Case = {
  name: "cluster_timeouts",
  about: "with a long election timeout, a leader that is paused for longer than the default one is not replaced",
  isTimed: true,
  async run(context) {
    const cluster = placeThree(context, { flags: FLAGS });
    await cluster.start();
    const leader = await cluster.leader();
    const status = () => withClient(leader, (client) => client.call(Maintenance.method.status, {}));
    const before = await status();
    leader.signal("SIGSTOP");
    await delay(PAUSE_MS);
    leader.signal("SIGCONT");
    await works(cluster);
    check((await status()).raftTerm === before.raftTerm, "the leader was replaced");
    return "";
  },
};
