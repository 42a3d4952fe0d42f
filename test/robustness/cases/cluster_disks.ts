/** A frozen file system blocks every thread that writes to it, so this also shows that the main thread never does. */
import { until, within } from "../../harness/until.ts";
import { onPath, ROOT_USER } from "../../runner/mod.ts";
import { placeThree, works } from "../cluster/cluster.ts";
import { compareHashes } from "../cluster/steady_load.ts";
import { type Case, check } from "../context.ts";
import { SmallDisk } from "../small_disk.ts";

const VICTIM = 2;
const OTHERS = [0, 1];
const DISK_SIZE = 400 << 20;
/** An envelope that creates a watcher of the key "a". */
const WATCH_REQUEST = "\0\0\0\0\x05\n\x03\n\x01a";
const VALUE = "put during the stall";

export const clusterDisks: Case = {
  name: "cluster_disks",
  about: "the leader's file system is frozen: it hands over, serves while it can, says so, and catches up",
  needs: [ROOT_USER, onPath("mkfs.ext4"), onPath("fsfreeze")],
  async run(context) {
    const disk = await SmallDisk.mount(context, "disk", DISK_SIZE, "mkfs.ext4");
    const cluster = placeThree(context, {
      plans: { [VICTIM]: { dataDirectory: `${disk.path}/data`, wrapper: disk.wrapper } },
    });
    await cluster.start();
    const victim = cluster.members[VICTIM]!;
    const other = cluster.members[OTHERS[0]]!;
    await cluster.moveLeader(victim);

    const watch = await fetch(`${victim.url}/keelson.v1.Watch/Watch`, {
      method: "POST",
      headers: { "content-type": "application/connect+proto", hasleader: "true" },
      body: WATCH_REQUEST,
    });
    const tookMs = await disk.frozen(async () => {
      const beganMs = performance.now();
      await works(cluster, OTHERS);
      const tookMs = performance.now() - beganMs;
      await victim.logs("the disk is stalled");
      await until(() => cluster.status(victim, 1000), "the member on the frozen disk responds", {
        retriesErrors: true,
      });
      await other.put("a", VALUE);
      // A change of membership is applied only from the disk, so the member now falls behind.
      await other.call("cluster/member/update", { ID: await cluster.idOf(other), peerURLs: [other.peerUrl] });
      const seen = await within(60_000, watch.text());
      check(seen.includes(VALUE), "the member on the frozen disk has not delivered a later put");
      check(seen.includes("disk is stalled"), `a Connect watch ended with ${seen}`);
      return tookMs;
    });
    await works(cluster);
    await compareHashes(cluster.members);
    return `the others accepted puts after ${tookMs.toFixed(0)} ms`;
  },
};
