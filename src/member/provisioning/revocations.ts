/** Decides which dropped grants and passwords are revoked, and when. */

import { type AuthStore, ROOT } from "../../state/auth/mod.ts";
import type { Declarations } from "./declarations.ts";
import { type Grant, rangeId } from "./grants.ts";
import { itemId, itemsOf, type Ledger, type PasswordItem } from "./ledger.ts";

/** The ways in which this member identifies a user without a password. */
export interface Identification {
  readonly byCertificate: boolean;
  /** Whether an OIDC token can map to this user. */
  readonly byOidc: (user: string) => boolean;
  /** Whether this user stands for one OIDC person, whose groups are ignored while it exists. */
  readonly isPerson: (user: string) => boolean;
}

export interface Revocations {
  /** These come first, so that a dropped password never gives access to a new grant. */
  readonly passwords: readonly PasswordItem[];
  /** These come before the new grants. Together with those, they would give access that neither version declares. */
  readonly early: readonly Grant[];
  /** These come after the new grants, so that a client whose role or prefix is replaced is never refused. */
  readonly late: readonly Grant[];
  /** These users are deleted instead of losing their roles, because a user without roles blocks its person. */
  readonly people: ReadonlySet<string>;
}

/** Returns the ledger's grants and passwords that are to be revoked, in the same order on every member. */
export function droppedGrants({ applied, unsettled }: Ledger, declared: Declarations): (Grant | PasswordItem)[] {
  const items = itemsOf(declared);
  const ranges = new Map(declared.roles.map(({ name, permissions }) => [name, new Set(permissions.map(rangeId))]));
  // A range whose kind of access has changed is replaced by its new grant. Root keeps its password and the role root.
  const isRevoked = (item: Grant | PasswordItem): boolean => {
    switch (item.kind) {
      case "permission":
        return !ranges.get(item.role)?.has(rangeId(item));
      case "membership":
        return item.user !== ROOT || item.role !== ROOT;
      case "password":
        return item.user !== ROOT && items.has(itemId({ kind: "user", user: item.user }));
    }
  };
  return [...applied, ...unsettled]
    .filter(([id]) => !items.has(id))
    .sort(([a], [b]) => a < b ? -1 : 1)
    .flatMap(([, item]) => item.kind === "role" || item.kind === "user" ? [] : item)
    .filter(isRevoked);
}

/**
 * Returns the ledger's passwords of users who are no longer declared, but still have a password. They stay in the
 * ledger, so that such a password is revoked if its user is declared again without one.
 */
export function dormantPasswords(auth: AuthStore, { unsettled }: Ledger, declared: Declarations): PasswordItem[] {
  const items = itemsOf(declared);
  return [...unsettled.values()]
    .filter((item) => item.kind === "password")
    .filter(({ user }) => !items.has(itemId({ kind: "user", user })) && hasPassword(auth, user));
}

/** Whether the cluster still has a grant or a password. */
export function isInForce(auth: AuthStore, item: Grant | PasswordItem): boolean {
  if (item.kind === "password") return hasPassword(auth, item.user);
  if (item.kind === "membership") return auth.hasRole(item.user, item.role);
  return auth.permissions(item.role)?.some((held) => rangeId(held) === rangeId(item)) ?? false;
}

export function hasPassword(auth: AuthStore, user: string): boolean {
  return (auth.user(user)?.password.length ?? 0) > 0;
}

export function planRevocations(auth: AuthStore, ledger: Ledger, declared: Declarations): Revocations {
  const added = [...itemsOf(declared)].flatMap(([id, item]) => ledger.applied.has(id) ? [] : item);
  const widened = new Set(added.filter((item) => item.kind === "permission").map(({ role }) => role));
  const joined = new Set(added.filter((item) => item.kind === "membership").map(({ role }) => role));
  const dropped = droppedGrants(ledger, declared);
  const { early = [], late = [] } = Object.groupBy(
    dropped.filter((item) => item.kind !== "password"),
    ({ kind, role }) => (kind === "permission" ? joined : widened).has(role) ? "early" : "late",
  );
  const passwords = dropped.filter((item) => item.kind === "password");
  return { passwords, early, late, people: departedPeople(auth, ledger, declared) };
}

/** Returns the OIDC persons who have left the file, if it created their users and gave them all that they have. */
function departedPeople(auth: AuthStore, { created, unsettled }: Ledger, declared: Declarations): Set<string> {
  const items = itemsOf(declared);
  const departed = [...created].flatMap(([id, item]) => item.kind === "user" && !items.has(id) ? item.user : []);
  return new Set(departed.filter((user) =>
    !hasPassword(auth, user) &&
    auth.user(user)?.roles.every((role) => unsettled.has(itemId({ kind: "membership", user, role })))
  ));
}

/** Whether an administrator other than `user` can log in. The owner of the CA can always issue root's certificate. */
export function hasOtherAdministrator(
  auth: AuthStore,
  user: string,
  { byCertificate, byOidc }: Identification,
): boolean {
  const canLogIn = (name: string): boolean => hasPassword(auth, name) || byOidc(name);
  return byCertificate || auth.holdersOf(ROOT).some((name) => name !== user && canLogIn(name));
}
