/**
 * The revision and the compact revision are functions of the applied index, and never fall. Comparing these three
 * numbers exposes members that count revisions differently, which may never reach a revision at which their hashes can
 * be compared.
 */
import type { Store } from "../../state/mvcc/mod.ts";

/** A state's applied index and revisions. On the peer port it is this object as JSON (frozen). */
export interface StatePosition {
  readonly index: number;
  readonly revision: number;
  readonly compactRevision: number;
}

/** A store, and its position when it was taken. */
export interface PositionedStore {
  readonly store: Store;
  readonly position: StatePosition;
}

/** Pairs a store with its current position. `index` is its last applied entry; no entry may be half applied. */
export function positioned(store: Store, index: number): PositionedStore {
  return { store, position: { index, revision: store.revision, compactRevision: store.compactRevision } };
}

/** True if the two states cannot both be the result of the same log. */
export function areContradictory(one: StatePosition, other: StatePosition): boolean {
  return lacksRevisions(one, other) || lacksRevisions(other, one);
}

function lacksRevisions(later: StatePosition, earlier: StatePosition): boolean {
  return later.index >= earlier.index &&
    (later.revision < earlier.revision || later.compactRevision < earlier.compactRevision);
}

/** Returns undefined unless parsed JSON is a position. */
export function asPosition(fields: Record<string, unknown> | undefined): StatePosition | undefined {
  const { index, revision, compactRevision } = fields ?? {};
  const position = { index, revision, compactRevision };
  return Object.values(position).every(Number.isSafeInteger) ? position as StatePosition : undefined;
}
