/**
 * What one member has applied of its declarations. The member acts only on the difference between the ledger and its
 * next declarations. A member whose copy is outdated therefore undoes nothing that another has done, and once all
 * copies are equal, the last change of each grant agrees with them.
 */

import type { Declarations, DeclaredRole, DeclaredUser } from "./declarations.ts";
import { type Grant, rangeId } from "./grants.ts";

/** A user has a declared password. Its value is not recorded. */
export interface PasswordItem {
  readonly kind: "password";
  readonly user: string;
}

/** One declared fact. */
export type Item =
  | Grant
  | PasswordItem
  | { readonly kind: "role"; readonly role: string }
  | { readonly kind: "user"; readonly user: string };

/** Items by `itemId`. */
export type Items = ReadonlyMap<string, Item>;

export interface Ledger {
  /** The items that this member has applied. It does not apply them again. */
  readonly applied: Items;
  /** The items that this member has begun to apply or to revoke. The cluster may or may not have them. */
  readonly unsettled: Items;
}

export interface LedgerStore {
  readonly ledger: Ledger;
  /** False until a ledger has been saved. `ledger` is empty then, although the cluster may have applied the file. */
  readonly hasRecord: boolean;
  /** Replaces the ledger. It is durable once this resolves. */
  save(ledger: Ledger): Promise<void>;
}

/** Where a server stores the ledger in its data directory (frozen). */
export const LEDGER_PATH = "member/users-applied";

export const EMPTY_LEDGER: Ledger = { applied: new Map(), unsettled: new Map() };

/** Members send these IDs to each other, so their form is frozen. */
export function itemId(item: Item): string {
  const user = "user" in item ? item.user : "";
  const role = "role" in item ? item.role : "";
  return JSON.stringify([user, role, item.kind, ...item.kind === "permission" ? [item.type, rangeId(item)] : []]);
}

export function byId(items: readonly Item[]): Items {
  return new Map(items.map((item) => [itemId(item), item]));
}

export function roleItems({ name: role, permissions }: DeclaredRole): Item[] {
  const granted = permissions.map(({ type, key, rangeEnd }): Item => ({
    kind: "permission",
    role,
    type,
    key,
    rangeEnd,
  }));
  return [{ kind: "role", role }, ...granted];
}

export function userItems({ name: user, password, roles }: DeclaredUser): Item[] {
  const passwords: Item[] = password === undefined ? [] : [{ kind: "password", user }];
  return [{ kind: "user", user }, ...passwords, ...roles.map((role): Item => ({ kind: "membership", user, role }))];
}

/** The items are compared after each change of a user or role, so they are listed only once. */
const declaredItems = new WeakMap<Declarations, Items>();

export function itemsOf(declared: Declarations): Items {
  if (!declaredItems.has(declared)) {
    declaredItems.set(declared, byId([...declared.roles.flatMap(roleItems), ...declared.users.flatMap(userItems)]));
  }
  return declaredItems.get(declared)!;
}

/** Returns a member's first ledger: the declared items that its peers have applied. It revokes nothing. */
export function inheritedLedger(declared: Declarations, appliedIds: ReadonlySet<string>): Ledger {
  return { applied: new Map([...itemsOf(declared)].filter(([id]) => appliedIds.has(id))), unsettled: new Map() };
}

/**
 * Returns the ledger to save before the first change. If the pass is interrupted and the declarations change again, the
 * next pass still revokes what this one has granted, and grants what this one has revoked.
 */
export function ledgerBefore({ applied, unsettled }: Ledger, declared: Declarations): Ledger {
  const items = itemsOf(declared);
  const kept = new Map([...applied].filter(([id]) => items.has(id)));
  return { applied: kept, unsettled: new Map([...applied, ...unsettled, ...items].filter(([id]) => !kept.has(id))) };
}

/** Returns the ledger to save after a whole pass, which could not apply or revoke the `failed` items. */
export function ledgerAfter(declared: Declarations, failed: readonly Item[]): Ledger {
  const unsettled = byId(failed);
  return { applied: new Map([...itemsOf(declared)].filter(([id]) => !unsettled.has(id))), unsettled };
}
