/**
 * Finds declared prefixes that may be mistakes. A template that loses its variable gives all tenants the same prefix,
 * so only the grants in the cluster still show where the tenants are.
 */

import { equalBytes, prefixEnd, utf8Text } from "../../base/bytes.ts";
import { grantDoubt, type PrefixGrant } from "../../base/text/grant_doubt.ts";
import type { AuthStore } from "../../state/auth/mod.ts";
import type { Declarations } from "./declarations.ts";
import { isWithinRole, rangeId } from "./grants.ts";
import { isRecorded, type Ledger } from "./ledger.ts";

/** A prefix is compared with at most this many grants inside it, so that thousands of roles do not stall the member. */
const COMPARED_MAX = 100;

export interface PrefixDoubt {
  readonly text: string;
  /** The grant would be new, so nothing of the declarations may be applied. */
  readonly isNew: boolean;
}

/** Returns each declared prefix that is `/`, has spaces around it, or seems to cover other tenants. */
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
  return declared.flatMap(({ prefix, ...grant }) => {
    const doubt = describe({ prefix, ...grant });
    if (doubt === undefined) return [];
    const isKnown = isWithinRole(auth, grant.role, grant) || isRecorded(ledger, { kind: "permission", ...grant });
    return { text: doubt, isNew: !isKnown };
  });
}
