/** Reads users and roles. etcd's RPCs for that are WAL entries, so no screen polls them. */

import { Auth, Inspect, type ListedUser } from "../../../client/messages/mod.ts";
import { etcd } from "../../session.ts";
import { type Role, ROOT, type User } from "./permissions.ts";

export async function listUsers(
  query: { name: string } | { role: string },
  signal: AbortSignal,
): Promise<readonly ListedUser[]> {
  return (await etcd.call(Inspect.listUsers, query, { signal })).users;
}

export async function readRole(name: string, signal: AbortSignal): Promise<Role> {
  // Users can have the role root although it was never added.
  if (name === ROOT) return { name, permissions: [] };
  return { name, permissions: (await etcd.call(Auth.roleGet, { role: name }, { signal })).perm };
}

export async function readUser(name: string, signal: AbortSignal): Promise<User> {
  const { roles } = await etcd.call(Auth.userGet, { name }, { signal });
  return { name, roles: await Promise.all(roles.map((role) => readRole(role, signal))) };
}
