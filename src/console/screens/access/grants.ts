/** Grants and revocations of roles and permissions. Each reads the state before it, which its undo restores. */

import { equalBytes } from "../../../base/bytes.ts";
import { Auth, type Permission } from "../../../client/messages/mod.ts";
import type { Written } from "../../parts/write.tsx";
import { readSignal, writer } from "../../parts/writer.ts";
import { etcd } from "../../session.ts";
import { KINDS, rangeText } from "./permissions.ts";
import { readRole } from "./read.ts";

export async function changeRole(user: string, role: string, change: "grant" | "revoke"): Promise<Written> {
  const set = (isHeld: boolean) =>
    isHeld ? writer.call(Auth.userGrantRole, { user, role }) : writer.call(Auth.userRevokeRole, { name: user, role });
  const { roles } = await etcd.call(Auth.userGet, { name: user }, { signal: readSignal() });
  const isHeld = change === "grant";
  const wasHeld = roles.includes(role);
  const text = `${user} ${isHeld ? "has" : "does not have"} the role ${role}.`;
  if (isHeld === wasHeld) return { text };
  await set(isHeld);
  return { text, undo: { of: `the user ${user}`, run: () => set(wasHeld) } };
}

export async function changePermission(role: string, perm: Permission, change: "grant" | "revoke"): Promise<Written> {
  const { key, range_end } = perm;
  const grant = (perm: Permission) => writer.call(Auth.roleGrantPermission, { name: role, perm });
  const revoke = () => writer.call(Auth.roleRevokePermission, { role, key, range_end });
  // A grant replaces the permission for the same range.
  const before = (await readRole(role, readSignal())).permissions
    .find((old) => equalBytes(old.key, key) && equalBytes(old.range_end, range_end));
  await (change === "grant" ? grant(perm) : revoke());
  const held = change === "grant" ? `can ${KINDS[perm.permType].toLowerCase()}` : "no longer has the permission for";
  const run = () => before === undefined ? revoke() : grant(before);
  const replaced = before === undefined || before.permType === perm.permType
    ? ""
    : ` This replaces its permission to ${KINDS[before.permType].toLowerCase()}.`;
  // A repeated grant has changed nothing, so its undo could not either.
  const undo = change === "grant" && before?.permType === perm.permType ? undefined : { of: `the role ${role}`, run };
  return { text: `The role ${role} ${held} ${rangeText(perm)}.${replaced}`, undo };
}
