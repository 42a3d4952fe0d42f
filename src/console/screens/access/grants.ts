/** Grants and revocations of roles and permissions. Each notice says enough to reverse the change by hand. */

import { equalBytes } from "../../../base/bytes.ts";
import { Auth, type Permission } from "../../../client/messages/mod.ts";
import { count } from "../../parts/format.ts";
import type { Written } from "../../parts/write.tsx";
import { readSignal, writer } from "../../parts/writer.ts";
import { etcd } from "../../session.ts";
import { KINDS, permissionText } from "./permissions.ts";
import { readRole } from "./read.ts";

const LISTED_MAX = 20;

export async function changeRole(user: string, role: string, change: "grant" | "revoke"): Promise<Written> {
  const { roles } = await etcd.call(Auth.userGet, { name: user }, { signal: readSignal() });
  const isHeld = change === "grant";
  const text = `${user} ${isHeld ? "has" : "does not have"} the role ${role}.`;
  if (isHeld === roles.includes(role)) return { text: `${text} Nothing was changed.` };
  if (isHeld) await writer.call(Auth.userGrantRole, { user, role });
  else await writer.call(Auth.userRevokeRole, { name: user, role });
  return { text };
}

export async function changePermission(role: string, perm: Permission, change: "grant" | "revoke"): Promise<Written> {
  const { key, range_end } = perm;
  // A grant replaces the permission for the same range.
  const before = (await readRole(role, readSignal())).permissions
    .find((old) => equalBytes(old.key, key) && equalBytes(old.range_end, range_end));
  if (change === "revoke") {
    await writer.call(Auth.roleRevokePermission, { role, key, range_end });
    return { text: `The role ${role} no longer has the permission to ${permissionText(before ?? perm)}.` };
  }
  await writer.call(Auth.roleGrantPermission, { name: role, perm });
  const replaced = before === undefined || before.permType === perm.permType
    ? ""
    : ` This replaces its permission to ${KINDS[before.permType].toLowerCase()}.`;
  return { text: `The role ${role} can ${permissionText(perm)}.${replaced}` };
}

/** Lists what a deleted user or role had. A long list is cut, and says so. */
export function listText(items: readonly string[]): string {
  const rest = items.length > LISTED_MAX ? `; and ${count(items.length - LISTED_MAX)} more` : "";
  return items.length === 0 ? "none" : items.slice(0, LISTED_MAX).join("; ") + rest;
}
