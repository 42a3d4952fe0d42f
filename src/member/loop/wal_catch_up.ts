/**
 * Followers whose entries have left the leader's memory get them from its WAL, where that costs less than a snapshot.
 *
 * Raft asks for entries and never waits: a read runs in the background, and the next turn (iteration) of the member's
 * loop resumes sending to the follower. Only committed entries are read, so a read that ends late, or in another term,
 * returns nothing wrong.
 */

import { formatSize } from "../../base/text/size.ts";
import { DiskError } from "../../io/disk.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { type Entry, EntryType, NO_ENTRIES, type OlderLog, type Raft } from "../../cluster/raft/mod.ts";
import { SEGMENT_SIZE, type SegmentRetention, WalCursor, WalError } from "../../storage/wal/mod.ts";
import { retentionReserve } from "../../storage/free_space.ts";
import type { LogHold } from "../cluster/mod.ts";
import type { MemberOptions } from "../common/mod.ts";
import { LogSpans } from "./log_spans.ts";
import { WalFeed } from "./wal_feed.ts";

/** Below this size a snapshot is sent and installed in about a second, so followers are not served from the WAL. */
const CATCH_UP_SNAPSHOT_SIZE_MIN = 100_000_000;
/** At most this many bytes of entries are sent instead of a snapshot, or the snapshot's size if that is larger. */
const CATCH_UP_SIZE = 256 * 1024 * 1024;
/** A follower's WalFeed is closed after this many ticks without a request for entries. */
const CATCH_UP_IDLE_TICKS = 100;
/** After a failed read, followers get snapshots for this long, and the entries after those snapshots stay in memory. */
const CATCH_UP_PAUSE_MS = 600_000;
/**
 * Retaining WAL segments for followers requires this much more free disk space than retaining them for the backup. So
 * when the disk fills, the followers' segments are given up first.
 */
const EXTRA_RESERVE_SIZE = 4 * SEGMENT_SIZE;

export interface WalCatchUpParts {
  readonly options: Pick<MemberOptions, "disk" | "clock" | "log">;
  readonly raft: Raft;
  readonly walDirectory: string;
  /** Estimates the current size of a snapshot, in bytes. */
  readonly snapshotSize: () => number;
  /** The entries that receivers of snapshots still need. */
  readonly snapshotHold: () => LogHold | undefined;
  /** Asks for a turn, which calls `resume`. */
  readonly wake: () => void;
}

export class WalCatchUp implements OlderLog, SegmentRetention {
  readonly #parts: WalCatchUpParts;
  readonly #spans: LogSpans;
  readonly #feeds = new Map<bigint, WalFeed>();
  /** Followers whose read has ended since the last turn. */
  readonly #due = new Set<bigint>();
  /** The WAL is not read for entries up to this one: they are purged, unreadable or ambiguous. */
  #unusableIndex: number;
  #pausedUntilMs = -Infinity;
  #hasSpace = true;
  /**
   * Whether the last WAL purge lacked the disk space to keep a lagging follower's segments. It prevents a repeated
   * warning.
   */
  #wasShort = false;
  /** An unexpected error of a read, which the next turn throws. */
  #fault: Error | undefined;

  constructor(parts: WalCatchUpParts) {
    const { log } = parts.raft;
    this.#parts = parts;
    this.#spans = new LogSpans(log.offset, log.term(log.offset));
    // Never serve entries from the WAL up to the last membership change found at startup: --force-new-cluster may have
    // written it over an entry with the same index and term. The minimum of 1 makes an empty member start from a
    // snapshot.
    let index = log.lastIndex;
    while (index > log.offset && log.entry(index).type === EntryType.NORMAL) index--;
    this.#unusableIndex = Math.max(index, 1);
  }

  /**
   * The entries that must stay in memory for receivers of snapshots. Undefined if they need none, or if the WAL can be
   * relied on to supply them.
   */
  get memoryHold(): LogHold | undefined {
    const hold = this.#parts.snapshotHold();
    if (hold === undefined) return undefined;
    const isOnDisk = this.#hasSpace && hold.snapshotSize >= CATCH_UP_SNAPSHOT_SIZE_MIN &&
      hold.index >= this.#firstIndex && !this.#isPaused;
    return isOnDisk ? undefined : hold;
  }

  /** Records the terms and sizes of the entries up to `index`, which are about to leave memory. */
  onCompacting(index: number): void {
    const { raft, snapshotSize, snapshotHold } = this.#parts;
    const spans = this.#currentSpans();
    spans.extend(raft.log, index);
    spans.forget(Math.max(CATCH_UP_SIZE, snapshotSize()), snapshotHold()?.index ?? Infinity);
  }

  termOrNone(index: number): number {
    return index >= this.#firstServedIndex ? this.#spans.termOrNone(index) : -1;
  }

  take(id: bigint, index: number, sizeMax: number): readonly Entry[] {
    let feed = this.#feeds.get(id);
    if (feed?.isReading) return NO_ENTRIES;
    if (feed === undefined || !feed.continues(index)) feed = this.#openFeed(id, index);
    feed.idleTicks = 0;
    const entries = feed.after(index, sizeMax);
    if (entries.length > 0) return entries;
    // Read only entries that are known to be both committed and in the WAL.
    const { appliedIndex, durableIndex } = this.#parts.raft;
    feed.read(Math.min(appliedIndex, durableIndex), (error) => this.#onRead(id, index, error));
    return entries;
  }

  /** Has Raft resume sending entries to the followers whose WAL reads have finished since the last call. */
  resume(): void {
    if (this.#due.size === 0) return;
    if (this.#fault !== undefined) throw this.#fault;
    for (const id of this.#due) this.#parts.raft.resumeAppends(id);
    this.#due.clear();
  }

  tick(): void {
    for (const [id, feed] of this.#feeds) {
      if (!feed.isReading && ++feed.idleTicks > CATCH_UP_IDLE_TICKS) this.#closeFeed(id);
    }
  }

  /** Resolves when no segment is open. */
  async stop(): Promise<void> {
    const feeds = [...this.#feeds.values()];
    this.#feeds.clear();
    await Promise.all(feeds.map((feed) => feed.close()));
  }

  async firstRetainedIndex(): Promise<number> {
    const { options: { disk, log }, raft, walDirectory, snapshotSize } = this.#parts;
    if (raft.role !== "leader" || raft.progress.members.length === 1) return Infinity;
    // Unknown free space counts as none, because a failure here must not stop the purge.
    const space = await disk.space(walDirectory).catch(() => ({ freeSize: 0, totalSize: 0 }));
    const { freeSize } = space;
    const reserve = retentionReserve(space, snapshotSize()) + EXTRA_RESERVE_SIZE;
    const index = this.#neededIndex;
    this.#hasSpace = freeSize >= reserve;
    const isShort = !this.#hasSpace && index < raft.log.offset;
    if (isShort && !this.#wasShort) {
      log.warn("not retaining WAL segments for followers, because disk space is low; they may need a snapshot", {
        "free": formatSize(freeSize),
        "reserve": formatSize(reserve),
      });
    }
    this.#wasShort = isShort;
    return this.#hasSpace ? index + 1 : Infinity;
  }

  onPurging(index: number): void {
    this.#unusableIndex = Math.max(this.#unusableIndex, index);
  }

  get #isPaused(): boolean {
    return this.#parts.options.clock.monotonicMs() < this.#pausedUntilMs;
  }

  /** The first position after which the WAL has all entries. */
  get #firstIndex(): number {
    return Math.max(this.#currentSpans().firstIndex, this.#unusableIndex);
  }

  /** A follower whose log ends before this position gets a snapshot. */
  get #firstServedIndex(): number {
    const { snapshotSize, snapshotHold } = this.#parts;
    if (this.#isPaused) return Infinity;
    if (snapshotSize() >= CATCH_UP_SNAPSHOT_SIZE_MIN) return this.#firstIndex;
    // With a small database, the WAL serves only the entries after a snapshot that a peer is catching up from. The
    // database may have been larger when that snapshot was sent.
    return Math.max(this.#firstIndex, snapshotHold()?.index ?? Infinity);
  }

  /** The index after which followers may still need entries; Infinity if they need none. */
  get #neededIndex(): number {
    const { raft } = this.#parts;
    if (raft.role !== "leader") return Infinity;
    const first = this.#firstServedIndex;
    let index = Infinity;
    for (const { id, match, next } of raft.progress.members) {
      // If a follower's match index is 0, as after an election, it may need any entry that the WAL can serve.
      if (id !== raft.id && (match === 0 || next > first)) index = Math.min(index, Math.max(match, first));
    }
    return index;
  }

  /**
   * Returns the terms and sizes of the entries that are only in the WAL. They are reset first if a received snapshot
   * has replaced the Raft log.
   */
  #currentSpans(): LogSpans {
    const { log } = this.#parts.raft;
    if (this.#spans.lastIndex !== log.offset) this.#spans.reset(log.offset, log.term(log.offset));
    return this.#spans;
  }

  #openFeed(id: bigint, index: number): WalFeed {
    const { options: { disk, log }, raft, walDirectory: directory } = this.#parts;
    if (!this.#feeds.has(id)) {
      log.info("sending entries from the WAL to a follower", {
        "to": idText(id),
        "follower-index": index,
        "commit-index": raft.commitIndex,
      });
    }
    this.#closeFeed(id);
    const termAt = (at: number) => at < raft.log.offset ? this.#spans.termOrNone(at) : raft.log.termOrNone(at);
    const feed = new WalFeed(new WalCursor({ disk, directory, index: index + 1, termAt }));
    this.#feeds.set(id, feed);
    return feed;
  }

  #closeFeed(id: bigint): void {
    void this.#feeds.get(id)?.close();
    this.#feeds.delete(id);
  }

  #onRead(id: bigint, index: number, error: Error | undefined): void {
    const { options: { clock, log }, raft, wake } = this.#parts;
    // If the entries were purged or dropped from `#spans` during the read, the result may have gaps and is discarded.
    // An error then does not mean that the WAL is corrupt.
    const isGone = index < this.#firstIndex;
    if (isGone || error !== undefined) this.#closeFeed(id);
    if (error instanceof WalError || error instanceof DiskError) {
      if (!isGone) {
        log.warn("cannot read the WAL for a follower; sending a snapshot instead", {
          "to": idText(id),
          "error": error instanceof WalError ? `${error.file}, byte ${error.offset}: ${error.found}` : error.message,
        });
        this.#unusableIndex = Math.max(this.#unusableIndex, raft.log.offset);
        this.#pausedUntilMs = clock.monotonicMs() + CATCH_UP_PAUSE_MS;
      }
    } else this.#fault ??= error;
    this.#due.add(id);
    wake();
  }
}
