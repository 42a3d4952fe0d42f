/** Compares the grants that users and roles have with those that are declared, and describes them. */

import { compareBytes, equalBytes, isFromKey, latin1, prefixEnd, utf8 } from "../../base/bytes.ts";
import { keyText, shellWord } from "../../base/text/key_text.ts";
import { type AuthStore, endOf, type Permission, PermissionType, ROOT } from "../../state/auth/mod.ts";
import type { Declarations } from "./declarations.ts";

/** A role has a permission, or a user has a role. */
export type Grant =
  | Permission & { readonly kind: "permission"; readonly role: string }
  | { readonly kind: "membership"; readonly user: string; readonly role: string };

export interface UndeclaredGrant {
  readonly grant: Grant;
  readonly text: string;
  /** The command that revokes the grant, without the program's name. */
  readonly command: string;
}

/** Returns the permissions of declared roles, and the roles of declared users, that exist but are not declared. */
export function undeclaredGrants(auth: AuthStore, { roles, users }: Declarations): UndeclaredGrant[] {
  const ofRoles = roles.flatMap(({ name, permissions }) => {
    const declared = new Set(permissions.map(rangeId));
    const isDeclared = (held: Permission) =>
      declared.has(rangeId(held)) || permissions.some((one) => covers(one, held));
    return (auth.permissions(name) ?? []).filter((held) => !isDeclared(held)).map((held): UndeclaredGrant => ({
      grant: { kind: "permission", role: name, ...held },
      text: `role ${name} has access to ${rangeText(held)}`,
      command: revokeCommand(name, held),
    }));
  });
  const ofUsers = users.flatMap(({ name, roles }) => {
    const declared = new Set(name === ROOT ? [ROOT, ...roles] : roles);
    return (auth.user(name)?.roles ?? []).filter((role) => !declared.has(role)).map((role): UndeclaredGrant => ({
      grant: { kind: "membership", user: name, role },
      text: `user ${name} has role ${role}`,
      command: `user revoke-role ${operands(utf8(name), utf8(role))}`,
    }));
  });
  return [...ofRoles, ...ofUsers];
}

/** Whether one permission of the role already allows all that `permission` does. */
export function isWithinRole(auth: AuthStore, role: string, permission: Permission): boolean {
  const widened = { ...permission, type: PermissionType.READWRITE };
  return auth.permissions(role)?.some((held) => covers(held, permission) || covers(held, widened)) ?? false;
}

/** Whether `held` adds nothing to `wide`. It is then not worth revoking, and may be what `wide` should have been. */
function covers(wide: Permission, held: Permission): boolean {
  const [wideEnd, heldEnd] = [endOf(wide), endOf(held)];
  return wide.type === held.type && compareBytes(wide.key, held.key) <= 0 &&
    (wideEnd === undefined || (heldEnd !== undefined && compareBytes(heldEnd, wideEnd) <= 0));
}

/** All permissions are compared after each change of a user or role. Making their IDs would take most of that time. */
const rangeIds = new WeakMap<Permission, string>();

export function rangeId(permission: Permission): string {
  const { key, rangeEnd } = permission;
  if (!rangeIds.has(permission)) rangeIds.set(permission, `${key.length} ${latin1(key)}${latin1(rangeEnd)}`);
  return rangeIds.get(permission)!;
}

export function rangeText({ key, rangeEnd }: Permission): string {
  if (isFromKey(key) && isFromKey(rangeEnd)) return "all keys";
  const quoted = (bytes: Uint8Array): string => JSON.stringify(new TextDecoder().decode(bytes));
  return rangeEnd.length === 0 ? quoted(key) : `[${quoted(key)}, ${quoted(rangeEnd)})`;
}

function revokeCommand(role: string, { key, rangeEnd }: Permission): string {
  const flag = isFromKey(rangeEnd) ? "--from-key " : equalBytes(rangeEnd, prefixEnd(key)) ? "--prefix " : "";
  const end = flag === "" && rangeEnd.length > 0 ? [rangeEnd] : [];
  // No argument can hold a zero byte, so the command takes an empty key for that one.
  return `role revoke-permission ${flag}${operands(utf8(role), isFromKey(key) ? utf8("") : key, ...end)}`;
}

/** Quotes arguments for a shell. One that needs escapes gets the form `$'\xff'`. */
function operands(...values: Uint8Array[]): string {
  const texts = values.map(keyText);
  const words = texts.map((text) => text.includes("\\") ? `$'${text.replaceAll("'", "\\'")}'` : shellWord(text));
  return (texts.some((text) => text.startsWith("-")) ? ["--", ...words] : words).join(" ");
}
