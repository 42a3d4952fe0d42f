/**
 * What the users file has granted. A pass acts only on the difference between the ledger and the file, so it neither
 * revokes what was granted by hand, nor repeats what was revoked by hand.
 */

import { bytesFromLatin1 } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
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
  /** The items that have been applied. They are not applied again. */
  readonly applied: Items;
  /** The items that a member has begun to apply or to revoke. The cluster may or may not have them. */
  readonly unsettled: Items;
  /** The users of OIDC persons that the file has created, and still declares. */
  readonly created: Items;
}

export const LEDGER_PARTS: readonly (keyof Ledger)[] = ["applied", "unsettled", "created"];

export function ledgerOf(items: (part: keyof Ledger) => Items): Ledger {
  return { applied: items("applied"), unsettled: items("unsettled"), created: items("created") };
}

export const EMPTY_LEDGER: Ledger = ledgerOf(() => new Map());

/** The cluster's record stores these IDs, and members send them to each other, so their form is frozen. */
export function itemId(item: Item): string {
  const user = "user" in item ? item.user : "";
  const role = "role" in item ? item.role : "";
  return JSON.stringify([user, role, item.kind, ...item.kind === "permission" ? [item.type, rangeId(item)] : []]);
}

/** Reverses `itemId`, and skips any text that is not an ID. */
export function itemsOfIds(ids: Iterable<string>): Item[] {
  const parse = (id: string): Item => {
    const [user, role, kind, type, range] = JSON.parse(id);
    if (kind !== "permission") return { kind, user, role };
    const keySize = parseInt(range);
    const bytes = bytesFromLatin1(range.slice(`${keySize} `.length));
    return { kind, role, type, key: bytes.subarray(0, keySize), rangeEnd: bytes.subarray(keySize) };
  };
  return [...ids].flatMap((id) => attempt(() => parse(id)) ?? []);
}

/** Whether the file has granted an item, or has begun to. */
export function isRecorded({ applied, unsettled }: Ledger, item: Item): boolean {
  const id = itemId(item);
  return applied.has(id) || unsettled.has(id);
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

/**
 * Returns the ledger to save before the first change. If the pass is interrupted and the declarations change again, the
 * next pass still revokes what this one has granted, and grants what this one has revoked.
 */
export function ledgerBefore(ledger: Ledger, declared: Declarations): Ledger {
  const { applied, unsettled } = ledger;
  const items = itemsOf(declared);
  const kept = new Map([...applied].filter(([id]) => items.has(id)));
  const others = new Map([...applied, ...unsettled, ...items].filter(([id]) => !kept.has(id)));
  return { ...ledger, applied: kept, unsettled: others };
}

/** Returns the ledger to save after a whole pass, which could not apply or revoke the `failed` items. */
export function ledgerAfter({ created }: Ledger, declared: Declarations, failed: readonly Item[]): Ledger {
  const items = itemsOf(declared);
  const unsettled = byId(failed);
  const applied = new Map([...items].filter(([id]) => !unsettled.has(id)));
  return { applied, unsettled, created: new Map([...created].filter(([id]) => items.has(id))) };
}
