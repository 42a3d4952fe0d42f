import { type Entry, EntryType, type HardState } from "../cluster/raft/mod.ts";

/** The arguments of one `Wal.append`. */
export interface Piece {
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
}

/**
 * Divides a write before each membership change, and commits the earlier changes at the end of each piece. The WAL then
 * never has two changes beyond its commit index, however a write is torn. etcd relies on that when
 * it starts on this directory: it would otherwise campaign in a configuration that is two changes old.
 *
 * The entries up to `foundingIndex` stay together, since a commit index among them would select only some founders.
 */
export function piecesOf({ hardState, entries }: Piece, foundingIndex: number): Piece[] {
  const pieces: Piece[] = [];
  let start = 0;
  for (const [position, { type, index }] of entries.entries()) {
    if (type === EntryType.NORMAL || index <= foundingIndex) continue;
    // Later entries of the write may replace earlier ones, which must not be committed then.
    const commit = entries.slice(position).reduce(
      (commit, later) => Math.min(commit, later.index - 1),
      hardState.commit,
    );
    pieces.push({ hardState: { ...hardState, commit }, entries: entries.slice(start, position) });
    start = position;
  }
  return [...pieces, { hardState, entries: entries.slice(start) }];
}
