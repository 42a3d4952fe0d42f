import assert from "node:assert/strict";
import { enableAuth, FLEET_FLAGS, runServices } from "../../bench/fleet.ts";
import { Cluster, THREE } from "../cluster/cluster.ts";
import type { Case } from "../context.ts";
import { goProgram } from "../tools.ts";

export const fleet: Case = {
  name: "fleet",
  about: "300 services of Go's client keep their leases and watches when the leader dies, with mTLS and passwords",
  needs: [goProgram("fleet")],
  async run(context) {
    const cluster = await Cluster.start(context, THREE, { tls: "mutual", flags: [...FLEET_FLAGS, "--log-level=warn"] });
    await enableAuth(cluster);
    const { lost, gaps, ended, leader } = await runServices(cluster, 300, 10, ["leader"]);
    assert.deepEqual({ lost, gaps, ended }, { lost: 0, gaps: 0, ended: 0 });
    return `all watched again after ${leader.toFixed(1)} s`;
  },
};
