import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { Cluster } from "../cluster/cluster.ts";
import { hasKey, put, SELF_MANAGED, waitsFor } from "../cluster/self_managed.ts";
import type { Case } from "../context.ts";

export const restoreAmbiguous: Case = {
  name: "restore_ambiguous",
  about: "a founder that has agreed to restore waits if the backup no longer shows which cluster is current",
  async run(context) {
    const from = `file://${context.directory}/backups`;
    const backup = ["--backup-to", from, "--backup-interval", "1s"];
    const stores = ["backups", "other"].map((name) => `${context.directory}/${name}`);
    const writers = await Promise.all(stores.map((store) => {
      mkdirSync(store);
      return Cluster.start(context, [{}], { flags: backup.with(1, `file://${store}`) });
    }));
    for (const [i, { members: [member] }] of writers.entries()) await put(member, `cluster ${i}`);
    const [, chosen] = writers;
    const { header } = await chosen.status(chosen.members[0]);
    const id = BigInt(header.cluster_id).toString(16);
    for (const { members: [member] } of writers) await member.logs("began a new timeline");
    // A member that is stopped stores its last entries.
    for (const cluster of writers) await cluster.stop("SIGTERM");
    // Release 0.11.0 lets two clusters write to one backup, and stores no head.
    cpSync(stores[1], stores[0], { recursive: true });
    rmSync(`${stores[0]}/head`, { recursive: true });

    const cluster = new Cluster(context, [{}], { ...SELF_MANAGED, flags: [...backup, "--restore-if-empty"] });
    const [member] = cluster.members;
    const { name, peerUrl, dataDirectory } = member;
    const disk = "1234567890abcdef";
    const plan = { token: "agreed", founders: [{ disk, name, peerUrl }], restores: true };
    mkdirSync(dataDirectory);
    writeFileSync(`${dataDirectory}/autopilot.json`, JSON.stringify({ disk, stage: "decided", plan }));
    member.spawn("--cluster-size", "1");
    await waitsFor(member, /the backup holds several clusters/);

    // This is the advice of that condition.
    await member.stop();
    await context.keelson([
      ...["backup", "restore", "--from", from, "--data-dir", dataDirectory, "--name", name, "--cluster", id],
      ...["--initial-cluster", `${name}=${peerUrl}`, "--initial-advertise-peer-urls", peerUrl],
    ]);
    member.spawn("--cluster-size", "1");
    await hasKey(member, "cluster 1");
    return "waited, and served the chosen cluster";
  },
};
