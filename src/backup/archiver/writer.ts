/**
 * Appends a member's committed entries to one timeline (the backup of one Raft log), in objects called chunks. While
 * there are no new entries it stores heartbeats, which record that the cluster was idle.
 */

import { assert } from "../../base/assert.ts";
import { extendRanges, isForcedChange, recentRanges, type TermRange } from "../../cluster/membership/mod.ts";
import type { Entry } from "../../cluster/raft/mod.ts";
import type { WalPosition } from "../../storage/wal/mod.ts";
import { Discontinuity } from "./discontinuity.ts";
import {
  type Break,
  CHUNK_ENTRIES_MAX,
  CHUNK_SIZE,
  encodeChunk,
  type EncodedObject,
  encodeHeartbeat,
  type Manifest,
} from "../format.ts";
import { type ChainPosition, positionAfter } from "../link.ts";
import type { LogCursor } from "../log_cursor.ts";
import { type HeartbeatName, indexText, parseChunkName } from "../names.ts";
import { pointTo } from "../pointers.ts";
import { unlessDamaged } from "../error.ts";
import type { Vouched } from "./notes.ts";
import type { MemberRun } from "./observer.ts";
import type { Timeline } from "../timeline.ts";

/** Bytes of a WAL record besides the entry's data, approximately. */
const RECORD_OVERHEAD = 40;
/**
 * The maximum number of breaks (periods that cannot be restored by time) in a heartbeat. Further ones are merged into
 * the last.
 */
const IDLE_BREAKS_MAX = 50;

/** The end of a timeline. */
export interface TimelineEnd {
  readonly timeline: Timeline;
  readonly base: Manifest;
  /** Bytes of the chunks after `base`. */
  readonly logSize: number;
  readonly position: ChainPosition;
  /** The index ranges of the last Raft terms (the end of the failover log), up to `position`. */
  readonly ranges: readonly TermRange[];
  /** A revision that the cluster had reached at `position`. */
  readonly revision: number;
  readonly vouched: Vouched;
  /** The breaks that no chunk has recorded yet. */
  readonly breaks: readonly Break[];
  readonly heartbeat: Pick<HeartbeatName, "name" | "count"> | undefined;
  /** The log object with the greatest name; empty if there is none. */
  readonly lastName: string;
}

/** Writes one timeline. It can be used again after an ObjectsError, since it drops nothing before that is stored. */
export class Writer {
  readonly run: MemberRun;
  readonly #cursor: LogCursor;
  #end: TimelineEnd;
  /** Committed entries that were read from the WAL and are not stored in the backup yet. */
  #entries: Entry[] = [];
  #size = 0;
  /** The next entry was written by `--force-new-cluster`. */
  #isForced = false;
  /** The index up to which the timeline has been checked for other archivers' chunks. */
  #checkedIndex: number;
  /** The names of the objects that this writer has stored, or tried to store, since `#checkedIndex`. */
  readonly #own = new Set<string>();

  constructor(run: MemberRun, cursor: LogCursor, end: TimelineEnd) {
    this.run = run;
    this.#cursor = cursor;
    this.#end = end;
    this.#checkedIndex = run.holdIndex = end.position.index;
  }

  get end(): TimelineEnd {
    return this.#end;
  }

  get checkedIndex(): number {
    return this.#checkedIndex;
  }

  /** Bytes that were read and are not stored. */
  get pendingSize(): number {
    return this.#size;
  }

  setBase(base: Manifest): void {
    this.#end = { ...this.#end, base, logSize: 0 };
  }

  /**
   * Stores the entries that have waited for `delayMs`, and full chunks. `applied` is undefined if the member cannot be
   * asked: then the WAL alone says what is committed. Rejects with Discontinuity, as `requireHead` does, which
   * is awaited before each chunk.
   */
  async storeLog(applied: WalPosition | undefined, delayMs: number, requireHead: () => Promise<void>): Promise<void> {
    const { notes } = this.run;
    const startIndex = this.#readIndex;
    let lastIndex = applied?.index;
    for (let isChecked = false;; isChecked = true) {
      await this.#read(applied);
      if (applied === undefined) notes.addCommitted(this.#readIndex);
      // Stop at the WAL's current end, because a member that has restarted keeps appending to the same WAL.
      if (!this.#isFull) lastIndex ??= this.#readIndex;
      const count = this.#dueCount(delayMs);
      if (count === 0) break;
      // A writer normally yields only to another archiver's chunks. If it keeps storing entries while it cannot poll
      // its member, it also yields to another archiver's heartbeat.
      const isStuck = applied === undefined && this.#end.vouched.note[0] < this.#end.position.index;
      if (!isChecked) await (isStuck ? this.requireEnd() : this.#requireNoOtherChunks());
      await requireHead();
      await this.#storeChunk(count);
      // Under load there are always more entries. Return, so that the caller can do its other work.
      if (lastIndex !== undefined && this.#end.position.index >= lastIndex) break;
    }
    if (this.#isForced && this.#entries.length === 0) {
      throw new Discontinuity("forced", `entry ${this.#readIndex + 1} was written by --force-new-cluster`);
    }
    if (applied !== undefined && applied.index > startIndex && this.#readIndex === startIndex && !this.#isFull) {
      // If the member's disk is stalled, the archiver of another member may have taken over.
      await this.#requireNoOtherChunks();
      throw new Discontinuity(
        "late",
        `the WAL ends at entry ${startIndex}, but the member has applied ${applied.index}`,
        startIndex + 1,
      );
    }
  }

  /** If everything is stored, records that the cluster has been idle until now. */
  async storeHeartbeat(): Promise<void> {
    const { timeline, position, heartbeat } = this.#end;
    if (this.run.notes.lastIndex > position.index) return;
    const { vouched, breaks } = this.#account(position.index);
    if (vouched.note[2] === this.#end.vouched.note[2]) return;
    if (breaks.length > IDLE_BREAKS_MAX) {
      const merged = breaks.splice(IDLE_BREAKS_MAX - 1);
      breaks.push({ kind: "clock", from: merged[0].from, to: merged.at(-1)!.to });
    }
    const count = (heartbeat?.count ?? 0) + 1;
    const fields = { timeline: timeline.name.folder, breaks, current: vouched.note };
    const object = encodeHeartbeat(timeline.parts.crypto, fields, position.index, count);
    await this.#append(object, { vouched, breaks, heartbeat: { name: object.name, count } });
  }

  /** Rejects with Discontinuity if the timeline's last known object is gone, or another archiver has added one. */
  async requireEnd(): Promise<void> {
    const { timeline, lastName } = this.#end;
    const { chunks, heartbeats } = await timeline.logAfter(lastName.slice(0, -1));
    const names = [...chunks, ...heartbeats].map(({ name }) => name);
    const other = names.find((name) => name !== lastName && !this.#own.has(name));
    await this.#requireNoOtherChunks();
    if (other !== undefined) throw new Discontinuity("shared", `another archiver has stored ${other}`);
    if (lastName === "" || names.includes(lastName)) return;
    await this.#requireLastObject();
    timeline.warnOfUnlisted(lastName);
  }

  close(): Promise<void> {
    return this.#cursor.close();
  }

  get #readIndex(): number {
    return this.#end.position.index + this.#entries.length;
  }

  get #isFull(): boolean {
    return this.#isForced || this.#size >= CHUNK_SIZE || this.#entries.length >= CHUNK_ENTRIES_MAX;
  }

  async #read(applied: WalPosition | undefined): Promise<void> {
    while (!this.#isFull) {
      const entries = await this.#cursor.entriesAfter(this.#readIndex, applied);
      if (entries === "gone" && this.#entries.length > 0) return;
      if (entries === "gone") throw new Discontinuity("gap", `the WAL no longer has entry ${this.#readIndex + 1}`);
      if (entries.length === 0) return;
      for (const entry of entries) {
        assert(entry.index === this.#readIndex + 1, "a timeline holds one log, without a gap");
        this.#isForced = isForcedChange(entry);
        if (this.#isForced) return;
        this.#entries.push(entry);
        this.#size += entry.data.length + RECORD_OVERHEAD;
      }
    }
  }

  /** How many entries the next chunk has; 0 if none is due. */
  #dueCount(delayMs: number): number {
    const { notes } = this.run;
    const { position: { index }, base } = this.#end;
    const limit = notes.chunkLimit(index);
    // Store at once if the log has not reached `base.current`: until then, the first base has no restorable time.
    const isUrgent = this.#isFull || limit < notes.lastIndex || index < base.current[0];
    if (!isUrgent && notes.ageAfter(index) < delayMs) return 0;
    const countMax = Math.min(limit - index, this.#entries.length, CHUNK_ENTRIES_MAX);
    let count = 0;
    for (let size = 0; count < countMax && size < CHUNK_SIZE; count++) {
      size += this.#entries[count].data.length + RECORD_OVERHEAD;
    }
    return count;
  }

  async #storeChunk(count: number): Promise<void> {
    const { timeline, position: previous, logSize, revision } = this.#end;
    const entries = this.#entries.slice(0, count);
    const position = positionAfter(timeline.parts.crypto, previous, entries);
    const notes = this.run.notes.between(previous.index + 1, position.index, revision);
    const { vouched, breaks } = this.#account(position.index);
    const ranges = recentRanges(extendRanges(this.#end.ranges, entries));
    const chunk = { previous, entries, notes, breaks, current: vouched.note, ranges, ...this.run.members };
    const object = encodeChunk(timeline.parts, timeline.name.folder, chunk);
    await this.#append(object, {
      position,
      ranges,
      revision: notes.at(-1)![1],
      logSize: logSize + object.data.length,
      vouched,
      breaks: [],
      heartbeat: undefined,
    });
    this.#entries = this.#entries.slice(count);
    this.#size -= entries.reduce((sum, { data }) => sum + data.length + RECORD_OVERHEAD, 0);
  }

  #account(last: number): { vouched: Vouched; breaks: Break[] } {
    const { vouched, breaks } = this.run.notes.account(this.#end.vouched, last);
    return { vouched, breaks: [...this.#end.breaks, ...breaks] };
  }

  async #append(object: EncodedObject, change: Partial<TimelineEnd>): Promise<void> {
    const { timeline, heartbeat: superseded } = this.#end;
    assert((change.position?.index ?? Infinity) > this.#end.position.index, "a chunk extends its timeline");
    this.#own.add(object.name);
    await timeline.store(object);
    const chunk = parseChunkName(object.name, object.data.length);
    if (chunk === undefined) this.#own.delete(object.name);
    else await pointTo(timeline.parts.objects, timeline.name.folder, chunk.first, chunk);
    this.#end = { ...this.#end, ...change, lastName: object.name };
    this.run.holdIndex = this.#end.position.index;
    this.run.notes.dropTo(this.#end.position.index);
    // If the object store refuses deletions, the old heartbeat stays, which does no harm.
    if (superseded !== undefined) await timeline.parts.objects.remove(superseded.name).catch(() => {});
  }

  /**
   * Rejects if another writer has stored chunks. That writer may belong to a peer or to a clone of the cluster. Only
   * the chunks' links (digests that identify a Raft log) can tell which. The listing includes the timeline's end, so it
   * also shows a deletion of the backup.
   */
  async #requireNoOtherChunks(): Promise<void> {
    const { timeline, position, lastName } = this.#end;
    const listed = await timeline.logAfter(`${timeline.name.folder}/log/${indexText(this.#checkedIndex)}`);
    if (lastName !== "" && listed.lastName === "") await this.#requireLastObject();
    const chunks = listed.chunks.filter(({ last }) => last > this.#checkedIndex);
    const other = chunks.findLast(({ name }) => !this.#own.has(name));
    if (other !== undefined) {
      const head = await unlessDamaged(timeline.readHead(other));
      const isStuck = head !== undefined && head.current[0] < head.first;
      throw new Discontinuity(isStuck ? "stuck" : "shared", `another archiver has stored ${other.name}`);
    }
    this.#checkedIndex = position.index;
    // Remember own chunks beyond the end: an upload may have succeeded although its response was lost.
    const later = chunks.filter(({ last }) => last > position.index).map(({ name }) => name);
    for (const name of this.#own) if (!later.includes(name)) this.#own.delete(name);
  }

  /** Reads the object, because a listing may omit one that exists. */
  async #requireLastObject(): Promise<void> {
    const { timeline, lastName } = this.#end;
    if (await timeline.parts.objects.read(lastName, 1) === undefined) {
      throw new Discontinuity("shared", `${lastName} is missing`);
    }
  }
}
