/** Decides which dropped grants are revoked, and when. */

import { type AuthStore, ROOT } from "../../state/auth/mod.ts";
import type { Declarations } from "./declarations.ts";
import { type Grant, rangeId } from "./grants.ts";
import { itemsOf, type Ledger } from "./ledger.ts";

/** The ways in which this member identifies a user without a password. */
export interface Identification {
  readonly byCertificate: boolean;
  readonly byOidc: boolean;
}

export interface Revocations {
  /** These come before the new grants. Together with those, they would give access that neither version declares. */
  readonly early: readonly Grant[];
  /** These come after the new grants, so that a client whose role or prefix is replaced is never refused. */
  readonly late: readonly Grant[];
}

/** Returns the ledger's grants that are no longer declared, in the same order on every member. */
export function droppedGrants({ applied, unsettled }: Ledger, declared: Declarations): Grant[] {
  const items = itemsOf(declared);
  const ranges = new Map(declared.roles.map(({ name, permissions }) => [name, new Set(permissions.map(rangeId))]));
  // A range whose kind of access has changed is replaced by its new grant. The user root always keeps the role root.
  const isRevoked = (grant: Grant): boolean =>
    grant.kind === "permission"
      ? !ranges.get(grant.role)?.has(rangeId(grant))
      : grant.user !== ROOT || grant.role !== ROOT;
  return [...applied, ...unsettled]
    .filter(([id]) => !items.has(id))
    .sort(([a], [b]) => a < b ? -1 : 1)
    .flatMap(([, item]) => item.kind === "permission" || item.kind === "membership" ? item : [])
    .filter(isRevoked);
}

export function planRevocations(ledger: Ledger, declared: Declarations): Revocations {
  const added = [...itemsOf(declared)].flatMap(([id, item]) => ledger.applied.has(id) ? [] : item);
  const widened = new Set(added.filter((item) => item.kind === "permission").map(({ role }) => role));
  const joined = new Set(added.filter((item) => item.kind === "membership").map(({ role }) => role));
  const { early = [], late = [] } = Object.groupBy(
    droppedGrants(ledger, declared),
    ({ kind, role }) => (kind === "permission" ? joined : widened).has(role) ? "early" : "late",
  );
  return { early, late };
}

/** Whether an administrator other than `user` can log in. The owner of the CA can always issue root's certificate. */
export function hasOtherAdministrator(
  auth: AuthStore,
  user: string,
  { byCertificate, byOidc }: Identification,
): boolean {
  const canLogIn = (name: string): boolean => auth.user(name)!.password.length > 0 || (byOidc && name !== ROOT);
  return byCertificate || auth.holdersOf(ROOT).some((name) => name !== user && canLogIn(name));
}
