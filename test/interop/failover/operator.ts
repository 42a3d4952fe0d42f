/** What a test does to a cluster beside a `Load`: it sets up users, and disturbs the leader. */
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { Permission_Type } from "../../../src/gen/authpb/auth_pb.ts";
import { until } from "../../harness/until.ts";
import { bytes } from "../../processes/client.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { gateway } from "../../processes/gateway.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import { programPath } from "../tools.ts";
import { jsonGateway } from "./callers.ts";

export const ROOT = { name: "root", password: "secret" };
/** It may read and write every key. */
export const APPLICATION = { name: "application", password: "secret" };

export async function enableAuth({ url }: Member): Promise<void> {
  const { call } = jsonGateway({ url });
  const { name } = APPLICATION;
  const perm = { key: bytes("\0"), rangeEnd: bytes("\0"), permType: Permission_Type.READWRITE };
  await call(Auth.method.roleAdd, { name });
  await call(Auth.method.roleGrantPermission, { name, perm });
  for (const user of [ROOT, APPLICATION]) {
    await call(Auth.method.userAdd, user);
    await call(Auth.method.userGrantRole, { user: user.name, role: user.name });
  }
  await call(Auth.method.authEnable, {});
}

export async function logIn({ url }: Member, user: typeof ROOT): Promise<string> {
  return (await jsonGateway({ url }).call(Auth.method.authenticate, user)).token;
}

/** Waits until another member than `former` leads. It does not ask `former`, which may be frozen. */
export function successorOf(cluster: Cluster, former: Member): Promise<Member> {
  const others = cluster.members.filter((member) => member !== former && member.isRunning);
  const find = async () => {
    const statuses = await Promise.all(others.map((member) => cluster.status(member)));
    return others[statuses.findIndex(({ leader, header }) => leader === header.member_id)];
  };
  return until(find, `a successor of ${former}`, { retriesErrors: true });
}

export async function whileFrozen<T>(member: Member, work: () => Promise<T>): Promise<T> {
  member.signal("SIGSTOP");
  try {
    return await work();
  } finally {
    member.signal("SIGCONT");
  }
}

/** Transfers the leadership to the next member of the list, and returns that member. */
export async function moveOn(cluster: Cluster, leader: Member): Promise<Member> {
  const { members, token } = cluster;
  const next = members[(members.indexOf(leader) + 1) % members.length];
  const targetID = (await cluster.status(next)).header.member_id;
  await gateway(leader.url, "maintenance/transfer-leadership", { targetID }, token);
  return next;
}

/**
 * Stops the member, and throws if its log has a request twice. This also finds a repeated write that has changed nothing, such
 * as a second delete. The member must never have installed a snapshot. `wrapper` enters the mounts of its disk.
 */
export async function expectNoRepeatedEntry(member: Member, wrapper: readonly string[] = []): Promise<void> {
  await member.stop("SIGKILL");
  const [program, ...args] = [...wrapper, programPath("waldump"), "-unique", member.dataDirectory];
  await executeOrThrow(program, args);
}
