/** Describes and evaluates the permissions of roles. */

import { compareBytes, equalBytes, isFromKey } from "../../../base/bytes.ts";
import type { Permission } from "../../../client/messages/mod.ts";
import { prefixEnd } from "../../../client/mod.ts";
import { shownKey } from "../../parts/names.ts";

/** The name of etcd's superuser role, and of the user that must have it (frozen). */
export const ROOT = "root";

/** The labels of the permission types, indexed by authpb's Permission.permType. */
export const KINDS = ["Read", "Write", "Read and write"] as const;

/** Describes a permission's key range, as in "all keys" or "keys that begin with app/". */
export function rangeText({ key, range_end: end }: Permission): string {
  if (end.length === 0) return `the key ${shownKey(key)}`;
  const isFirst = key.length === 0 || isFromKey(key);
  if (isFirst && isFromKey(end)) return "all keys";
  if (equalBytes(end, prefixEnd(key))) return `keys that begin with ${shownKey(key)}`;
  return `keys from ${isFirst ? "the first" : shownKey(key)} ${isFromKey(end) ? "on" : `to before ${shownKey(end)}`}`;
}

/** Describes a permission, as in "read and write all keys". */
export function permissionText(permission: Permission): string {
  return `${KINDS[permission.permType].toLowerCase()} ${rangeText(permission)}`;
}

export function covers({ key, range_end: end }: Permission, asked: Uint8Array): boolean {
  if (end.length === 0) return equalBytes(key, asked);
  return compareBytes(key, asked) <= 0 && (isFromKey(end) || compareBytes(asked, end) < 0);
}

/** The names of the existing users and roles. */
export interface Names {
  readonly users: readonly string[];
  readonly roles: readonly string[];
}

export interface Role {
  readonly name: string;
  readonly permissions: readonly Permission[];
}

export interface User {
  readonly name: string;
  readonly roles: readonly Role[];
}

/** The roles of a user that let it read, or write, a key. */
export function rolesThatAllow({ roles }: User, key: Uint8Array, isWrite: boolean): string[] {
  const allows = ({ name, permissions }: Role) =>
    name === ROOT ||
    permissions.some((each) => (each.permType === 2 || each.permType === (isWrite ? 1 : 0)) && covers(each, key));
  return roles.filter(allows).map(({ name }) => name);
}
