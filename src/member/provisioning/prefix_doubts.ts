/**
 * Finds declared prefixes that may be mistakes. A template that loses its variable gives all tenants the same prefix,
 * so only the grants in the cluster still show where the tenants are.
 */

import { equalBytes, prefixEnd, utf8Text } from "../../base/bytes.ts";
import { grantDoubt, type PrefixGrant } from "../../base/text/grant_doubt.ts";
import { type AuthStore, type Permission, PermissionType } from "../../state/auth/mod.ts";
import type { Declarations } from "./declarations.ts";
import { covers, rangeId } from "./grants.ts";
import { byId, type Item, itemId, type Items, type Ledger } from "./ledger.ts";

/** A prefix is compared with at most this many grants inside it, so that thousands of roles do not stall the member. */
const COMPARED_MAX = 100;

export interface PrefixDoubt {
  readonly item: Item;
  readonly text: string;
  /** The grant would be new, so it is not made. */
  readonly isHeld: boolean;
}

/** Returns each declared prefix that is `/`, has spaces around it, seems to cover other tenants, or was held back. */
export function prefixDoubts(auth: AuthStore, ledger: Ledger, { roles }: Declarations): PrefixDoubt[] {
  const declared = roles.flatMap(({ name: role, permissions }) =>
    permissions.flatMap(({ prefix, ...range }) => prefix === undefined ? [] : { role, prefix, ...range })
  );
  const ranges = new Map(roles.map(({ name, permissions }) => [name, new Set(permissions.map(rangeId))]));
  const undeclared = auth.roleNames().flatMap((role) =>
    auth.permissions(role)!
      .filter((held) => !ranges.get(role)?.has(rangeId(held)) && equalBytes(held.rangeEnd, prefixEnd(held.key)))
      .map(({ key, type }) => ({ role, prefix: utf8Text(key), type, isUndeclared: true }))
  );
  const sorted: PrefixGrant[] = [...declared, ...undeclared]
    .sort((a, b) => Number(a.prefix > b.prefix) - Number(a.prefix < b.prefix));
  // The grants inside a prefix directly follow the last grant of that prefix.
  const starts = new Map(sorted.map(({ prefix }, index) => [prefix, index + 1]));
  const doubtOf = (grant: PrefixGrant): string | undefined => {
    const start = starts.get(grant.prefix)!;
    if (!sorted[start]?.prefix.startsWith(grant.prefix)) return undefined;
    return grantDoubt(grant, sorted.slice(start, start + COMPARED_MAX));
  };
  // Thousands of roles may share a prefix. If it is fine for a role without a name, it is fine for all of them.
  const isFine = new Map<string, boolean>();
  const describe = (grant: Required<Pick<PrefixGrant, "role" | "prefix" | "type">>): string | undefined => {
    const { role, prefix, type } = grant;
    const quoted = JSON.stringify(prefix);
    const id = `${type} ${prefix}`;
    if (prefix === "/") return `role ${role} has the prefix "/", as it would with an unset variable`;
    if (prefix !== prefix.trim()) return `role ${role} has spaces around its prefix ${quoted}`;
    if (!isFine.has(id)) isFine.set(id, doubtOf({ role: "\0", prefix, type }) === undefined);
    const doubt = isFine.get(id) ? undefined : doubtOf(grant);
    return doubt && `role ${role} has the prefix ${quoted}, which also ${doubt}`;
  };
  // A prefix that is held back from one role is held back from the next one too.
  const accessId = (permission: Permission): string => `${permission.type} ${rangeId(permission)}`;
  const heldBefore = new Set(permissionsIn(ledger.held).map(accessId));
  return declared.flatMap(({ prefix, ...grant }) => {
    const item: Item = { kind: "permission", ...grant };
    const id = itemId(item);
    const doubt = describe({ prefix, ...grant });
    if (doubt === undefined && !heldBefore.has(accessId(item))) return [];
    const isGranted = auth.permissions(item.role)?.some((one) =>
      covers(one, item) || covers(one, { ...item, type: PermissionType.READWRITE })
    );
    const isHeld = !isGranted && !ledger.applied.has(id) && !ledger.unsettled.has(id);
    if (!isHeld) return doubt === undefined ? [] : { item, text: doubt, isHeld };
    const text = doubt ?? `role ${item.role} has the prefix ${JSON.stringify(prefix)}, which covered other roles' keys`;
    return { item, text: `${text} (not granted)`, isHeld };
  });
}

/**
 * Returns the permissions that are held back, and the declarations to apply instead. A role with such a permission keeps
 * what it has, because the permission may be meant to replace that.
 */
export function holdBack(auth: AuthStore, ledger: Ledger, declared: Declarations): [held: Items, rest: Declarations] {
  const held = byId(prefixDoubts(auth, ledger, declared).filter(({ isHeld }) => isHeld).map(({ item }) => item));
  if (held.size === 0) return [held, declared];
  const heldByRole = Map.groupBy(permissionsIn(held), ({ role }) => role);
  const appliedByRole = Map.groupBy(permissionsIn(ledger.applied), ({ role }) => role);
  const roles = declared.roles.map((role) => {
    const { name, permissions } = role;
    if (!heldByRole.has(name)) return role;
    const granted = permissions.filter((one) => !held.has(itemId({ kind: "permission", role: name, ...one })));
    const ranges = new Set(granted.map(rangeId));
    const kept = appliedByRole.get(name)?.filter((one) => !ranges.has(rangeId(one))) ?? [];
    return { name, permissions: [...granted, ...kept] };
  });
  return [held, { roles, users: declared.users }];
}

function permissionsIn(items: Items): Extract<Item, { kind: "permission" }>[] {
  return [...items.values()].filter((item) => item.kind === "permission");
}
