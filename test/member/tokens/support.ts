/** A simulated cluster with authentication, and the users root and ann. `start` replaces it for each test. */
import { expect } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import type { Member, MemberOptions } from "../../../src/member/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../../harness/cluster.ts";
import { ClusterClient } from "../../harness/cluster_client.ts";
import { MEMBER_DEFAULTS } from "../../harness/member.ts";

export const TTL_MS = 12_000;
export const KEY = utf8("a");
export const VALID = "none";
export const INVALID = "16 etcdserver: invalid auth token";

export const FILE = `${MEMBER_DEFAULTS.dataDirectory}/member/tokens`;
export const SHORT_LOG = { snapshotCatchUpEntries: 1 };

export let cluster: SimulatedCluster;
export let leader: ClusterMember;
export let follower: ClusterMember;
const clients = new WeakMap<Member, ClusterClient>();

export function at(machine: ClusterMember, token?: string): ClusterClient {
  const client = clients.get(machine.running) ?? new ClusterClient(cluster, machine);
  clients.set(machine.running, client);
  client.token = token;
  return client;
}

export const logIn = async (name = "ann") =>
  (await at(leader).call(Auth.method.authenticate, { name, password: name })).token;
export const asRoot = async () => at(leader, await logIn("root"));
export const read = (machine: ClusterMember, token: string) =>
  at(machine, token).errorOf(KV.method.range, { key: KEY, serializable: true });

export async function expectEverywhere(token: string, result: string): Promise<void> {
  for (const one of cluster.machines) expect([one.name, await read(one, token)]).toEqual([one.name, result]);
}

/** Returns a token of ann. */
export async function start(count = 3, options: Partial<MemberOptions> = {}): Promise<string> {
  cluster = await SimulatedCluster.start(count, { tokenTtlMs: TTL_MS, ...options });
  leader = await cluster.untilLeader();
  [follower] = cluster.others(leader);
  for (const name of ["root", "ann"]) {
    await at(leader).call(Auth.method.userAdd, { name, password: name });
    await at(leader).call(Auth.method.userGrantRole, { user: name, role: "root" });
  }
  await at(leader).call(Auth.method.authEnable);
  return await logIn();
}

export async function useLongerThanTtl(machine: ClusterMember, token: string): Promise<void> {
  for (let i = 0; i < 5; i++) {
    expect(await read(machine, token)).toBe(VALID);
    await cluster.clock.advance(TTL_MS / 4);
  }
}

/** Makes the leader send a snapshot to a member that is absent now. */
export async function outrunLog(): Promise<void> {
  const root = await asRoot();
  for (let i = 0; i < 200; i++) await root.call(KV.method.put, { key: KEY });
}

/** Simulates `kill -9`. Unlike a power loss, it keeps the writes that were not synced. */
export function kill(machine: ClusterMember): void {
  const disk = machine.disk.kill({ seed: 1 });
  cluster.network.endpoints.delete(machine.running.id);
  machine.running.stop().catch(() => {});
  Object.assign(machine, { disk, member: undefined });
}

export async function startStopped(options: Partial<MemberOptions> = {}): Promise<void> {
  await cluster.wait(Promise.all(cluster.machines.map((one) => one.member ?? cluster.begin(one, options))));
  await cluster.ready();
  leader = await cluster.untilLeader();
}
