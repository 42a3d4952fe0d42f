import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { Cluster, THREE } from "../cluster/cluster.ts";
import type { Kind, Member } from "../cluster/member.ts";
import { RELEASE } from "../cluster/releases.ts";
import { launchEtcd, launchManaged, put, SELF_MANAGED, voters } from "../cluster/self_managed.ts";
import { Traffic } from "../cluster/traffic.ts";
import type { Case, Context } from "../context.ts";

export const upgrade: Case = {
  name: "upgrade",
  about: "a self-managing cluster of the last release with a backup upgrades under load, and goes back",
  needs: [RELEASE],
  run: upAndBack,
};

async function upAndBack(context: Context): Promise<string> {
  const cluster = new Cluster(context, THREE, SELF_MANAGED);
  const { members } = cluster;
  const [m0, m1, m2] = members;
  const from = `file://${join(context.directory, "store")}`;
  const flags = ["--backup-to", from, "--backup-interval", "500ms"];
  const restart = async (member: Member, kind: Kind): Promise<void> => {
    await member.stop("SIGTERM");
    launchManaged(member, kind, ...flags);
    await put(member);
    await cluster.compare();
  };
  mkdirSync(join(context.directory, "store"));
  for (const member of members) launchManaged(member, "last-release", ...flags);
  const founders = await voters(cluster, "m0,m1,m2");

  const traffic = await Traffic.start(context, cluster, ["--workers", "3"]);
  for (const member of members) await restart(member, "subject");
  for (const member of members) await restart(member, "last-release");
  for (const member of [m0, m1]) await restart(member, "subject");
  assert.deepEqual(await voters(cluster, "m0,m1,m2"), founders);
  // A mixed cluster still heals.
  await m1.stop("SIGKILL");
  m1.wipe();
  m1.spawn(...flags);
  await voters(cluster, "m0,m1,m2", founders.m1);
  await restart(m2, "subject");
  const verdict = await traffic.judge();

  const contentsOf = (member: Member): Promise<string> =>
    until(async () => (await member.etcdctl("get", "", "--prefix")).stdout || undefined, `${member} serves`);
  const contents = await contentsOf(m0);
  for (const member of members) await member.stop("SIGTERM");
  for (const member of members) assert.doesNotMatch(member.log(), /conflict: /);
  await cluster.keelson("backup", "verify", "--from", from);
  await executeOrThrow(RELEASE.path, ["backup", "verify", "--from", from]);

  members.forEach(launchEtcd);
  for (const member of members) assert.equal(await contentsOf(member), contents);

  // The backup, which both releases have written, restores all members.
  await cluster.stop("SIGKILL");
  for (const member of members) member.wipe();
  for (const member of members) launchManaged(member, "subject", ...flags, "--restore-if-empty");
  for (const member of members) assert.equal(await contentsOf(member), contents);
  return verdict;
}
