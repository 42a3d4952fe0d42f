/** The steps that the cases of self-managing members share. They judge by etcdctl, and by one key. */
import { cpSync, rmSync } from "node:fs";
import { until } from "../../harness/until.ts";
import type { Cluster, ClusterOptions } from "./cluster.ts";
import type { Kind, Member } from "./member.ts";

/** Each poll takes CPU time from the members. */
const SLOWLY = { pollMs: 200 };

/** A member that is launched statically in such a cluster has etcd's default token. */
export const SELF_MANAGED: ClusterOptions = { bootstrap: "self-managed", token: "etcd-cluster" };

/** Launches the member with `--cluster-peers`, as this program. */
export function launchManaged(member: Member, kind: Kind = "subject", ...flags: string[]): void {
  member.kind = kind;
  member.bootstrap = "self-managed";
  member.spawn(...flags);
}

/** Launches the member as etcd, which needs `--initial-cluster`. */
export function launchEtcd(member: Member): void {
  member.kind = "etcd";
  member.bootstrap = "static";
  member.spawn();
}

/** Waits until the member reports this reason for not serving, and its metrics show it. */
export async function waitsFor(member: Member, reason: RegExp): Promise<void> {
  await until(async () => reason.test(await member.page("/readyz")), `${member}: ${reason}`, SLOWLY);
  await sets(member, "keelson_autopilot_waiting");
}

export async function sets(member: Member, gauge: string): Promise<void> {
  await until(async () => (await member.page("/metrics")).includes(`\n${gauge} 1\n`), `${member} sets ${gauge}`);
}

/** Waits until the voters are exactly these, and none has the ID `without`. Returns their IDs by name. */
export function voters({ members }: Cluster, names: string, without?: string): Promise<Record<string, string>> {
  const look = async () => {
    const rows = (await members[0].etcdctl("member", "list")).stdout.trim().split("\n").map((line) => line.split(", "));
    return rows.map((row) => row[2]).sort().join() === names &&
      rows.every((row) => row[5] === "false" && row[0] !== without) &&
      Object.fromEntries(rows.map(([id, , name]) => [name, id]));
  };
  return until(look, `the voters ${names}`, SLOWLY);
}

/** Returns the revision. Do not assume it: an attempt that has failed may have been applied too. */
export function put(member: Member, value = "yes"): Promise<number> {
  return until(async () => {
    const { code, stdout } = await member.etcdctl("put", "kept", value, "-w", "json");
    return code === 0 && JSON.parse(stdout).header.revision;
  }, "a put succeeds");
}

export async function hasKey(member: Member, value = "yes"): Promise<void> {
  const look = async () => (await member.etcdctl("get", "kept")).stdout === `kept\n${value}\n`;
  await until(look, `${member} serves the key`);
}

/** Replaces a directory by a copy of another. Neither may be in use. */
export function copy(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  cpSync(from, to, { recursive: true });
}
