/**
 * `member/failover`: the failover log (the range of committed log indexes that each term wrote), as one line of JSON.
 * etcd ignores the file.
 *
 *     {"owner":"<cluster>/<member>","ranges":[{"term":2,"first":4,"last":40,"digest":"9f3a"}],"lastWrite":{"term":2,"index":38}}
 *
 * Everything in it is derived from the member's own log. The file only remembers what the WAL no longer shows, so one
 * that is missing, damaged or out of date leaves a gap and nothing worse.
 */
import {
  endOf,
  endRangesAt,
  extendRanges,
  type FailoverLog,
  idText,
  isRanges,
  type LogPosition,
  type TermRange,
} from "../../cluster/membership/mod.ts";
import { type Entry, EntryType, type RaftLog } from "../../cluster/raft/mod.ts";
import { type Disk, DiskError } from "../../io/disk.ts";
import { isBarrier, readEntry } from "../../state/apply/mod.ts";
import type { WalMetadata } from "../../storage/wal/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import { readJsonFile, RecordFile } from "../integrity/mod.ts";

const NAME = "failover";

/** Entries that members propose by themselves, or that change nothing which a client has stored. */
const UPKEEP: ReadonlySet<number> = new Set([
  RaftOperation.COMPACTION,
  RaftOperation.ALARM,
  RaftOperation.LEASE_CHECKPOINT,
  RaftOperation.AUTHENTICATE,
  RaftOperation.AUTH_STATUS,
  RaftOperation.AUTH_USER_GET,
  RaftOperation.AUTH_USER_LIST,
  RaftOperation.AUTH_ROLE_GET,
  RaftOperation.AUTH_ROLE_LIST,
  RaftOperation.CLUSTER_VERSION_SET,
  RaftOperation.CLUSTER_MEMBER_ATTR_SET,
]);

interface Summary {
  readonly ranges: readonly TermRange[];
  /** A log position after which `ranges` contain no client's write. */
  readonly lastWrite: LogPosition;
}

const EMPTY: Summary = { ranges: [], lastWrite: { term: 0, index: 0 } };

export class FailoverFile {
  readonly #file: RecordFile<Summary & { readonly owner: string }>;
  #owner = "";
  #log: RaftLog | undefined;
  /**
   * The summary of the committed entries. The entries that it does not cover yet are all still in the in-memory Raft
   * log, unless a snapshot has just replaced that log.
   */
  #committed = EMPTY;
  #savedDigest = "";
  #snapshotRanges: readonly TermRange[] = [];

  private constructor(file: RecordFile<Summary & { readonly owner: string }>) {
    this.#file = file;
  }

  /** Rejects with DiskError. */
  static async open(disk: Disk, dataDirectory: string): Promise<FailoverFile> {
    const directory = `${dataDirectory}/member`;
    const { owner, ranges, lastWrite } = await readJsonFile(disk, `${directory}/${NAME}`) ?? {};
    const { term, index } = (lastWrite ?? {}) as LogPosition;
    const isSound = typeof owner === "string" && isRanges(ranges) && [term, index].every(Number.isSafeInteger);
    const record = isSound ? { owner, ranges, lastWrite: { term, index } } : { owner: "", ...EMPTY };
    return new FailoverFile(new RecordFile(disk, directory, NAME, record));
  }

  /** Returns the ranges in the file, or none if the file belongs to another member or cluster. */
  storedRanges(metadata: WalMetadata): readonly TermRange[] {
    return this.#file.record.owner === ownerOf(metadata) ? this.#file.record.ranges : [];
  }

  /**
   * Starts to track the Raft log, from which the failover log (each term's range of committed indexes) is derived. Call
   * it before the Raft log is first compacted.
   */
  follow(log: RaftLog, metadata: WalMetadata): void {
    this.#log = log;
    this.#owner = ownerOf(metadata);
    const ranges = this.storedRanges(metadata);
    const { lastWrite } = this.#file.record;
    const start = { term: log.term(log.offset), index: log.offset };
    const isWriteKnown = endOf(ranges) >= start.index && lastWrite.index < start.index;
    this.#committed = { ranges: endRangesAt(ranges, start), lastWrite: isWriteKnown ? lastWrite : start };
    log.onCompacting = (index) => this.#advance(index);
  }

  /** Remembers the index range of each term in a snapshot sender's log, to be adopted along with the snapshot. */
  expectSnapshot(ranges: readonly TermRange[]): void {
    this.#snapshotRanges = ranges;
  }

  /** The summary of the whole log, of which the entries up to `commit` are committed. */
  summarize(commit: number): { log: FailoverLog; lastWrite: LogPosition } {
    this.#advance(commit);
    const { ranges, lastWrite } = this.#extended(this.#log!.lastIndex);
    return { log: { ranges, commit }, lastWrite };
  }

  /**
   * Writes the file once per term, as soon as the term's digest (the checksum of its first entry with data) is known.
   */
  async saveNewTerm(commit: number): Promise<void> {
    this.#advance(commit);
    const digest = this.#committed.ranges.at(-1)?.digest;
    if (!digest || digest === this.#savedDigest) return;
    this.#savedDigest = digest;
    await this.save(commit);
  }

  /** Writes the file. Disk errors are ignored, because a member whose disk is full must still run. */
  async save(commit: number): Promise<void> {
    this.#advance(commit);
    await this.#file.update(() => ({ owner: this.#owner, ...this.#committed })).catch((error) => {
      if (!(error instanceof DiskError)) throw error;
    });
  }

  #advance(commit: number): void {
    const log = this.#log!;
    if (endOf(this.#committed.ranges) < log.offset) {
      const snapshot = { term: log.term(log.offset), index: log.offset };
      const isSendersLog = this.#snapshotRanges.some(({ term }) => term === snapshot.term);
      const ranges = isSendersLog ? this.#snapshotRanges : this.#committed.ranges;
      this.#committed = { ranges: endRangesAt(ranges, snapshot), lastWrite: snapshot };
    }
    this.#committed = this.#extended(commit);
  }

  #extended(lastIndex: number): Summary {
    const { ranges, lastWrite } = this.#committed;
    if (lastIndex <= endOf(ranges)) return this.#committed;
    const entries = this.#log!.slice(endOf(ranges), lastIndex);
    const { term, index } = entries.findLast(isWrite) ?? lastWrite;
    return { ranges: extendRanges(ranges, entries), lastWrite: { term, index } };
  }
}

function ownerOf({ clusterId, memberId }: WalMetadata): string {
  return `${idText(clusterId)}/${idText(memberId)}`;
}

function isWrite({ type, data }: Entry): boolean {
  const request = type === EntryType.NORMAL && data.length > 0 ? readEntry(data) : undefined;
  return request !== undefined && !UPKEEP.has(request.operation) && !isBarrier(request);
}
