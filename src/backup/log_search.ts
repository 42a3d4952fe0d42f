/**
 * Finds the chunks and heartbeats of a timeline. A listing may omit objects, and a copy may lack objects that its
 * pointers name, so both sources are compared. Time and requests grow linearly with the number of objects.
 */

import type { Objects, StoredObject } from "../io/objects.ts";
import { unlessDamaged } from "./error.ts";
import { CHUNK_ENTRIES_MAX } from "./format.ts";
import {
  type ChunkName,
  entryPointerName,
  type HeartbeatName,
  indexText,
  numberOf,
  parseChunkName,
  parseHeartbeatName,
  type TimelineName,
} from "./names.ts";
import { type Pointed, pointedChunk } from "./pointers.ts";

export interface LogListing {
  /** The chunks, sorted by their first entry. */
  readonly chunks: ChunkName[];
  /** The heartbeats, oldest first. */
  readonly heartbeats: HeartbeatName[];
  /** The name of the log object that sorts last; empty if there is none. */
  readonly lastName: string;
}

export interface FoundLog extends LogListing {
  /** The chunks that exist, but were found only through pointers. */
  readonly unlisted: readonly ChunkName[];
  /** The last entry of a chunk that a pointer names, but that does not exist; 0 if none was found. */
  readonly missingIndex: number;
}

export class LogSearch {
  readonly #objects: Objects;
  readonly #folder: string;
  /** Format 1 has no pointers. */
  readonly #isFormat1: boolean;
  readonly #found = new Map<string, StoredObject>();
  readonly #unlisted: ChunkName[] = [];
  /** The chunks of the latest listing that the search has not passed yet, the first one last. */
  #ahead: ChunkName[] = [];
  /** The entry up to which the log is known to have no gap. */
  #end = -1;
  #missingIndex = 0;

  constructor(objects: Objects, { folder, number }: TimelineName) {
    this.#objects = objects;
    this.#folder = folder;
    this.#isFormat1 = number === 0;
  }

  async after(index: number): Promise<FoundLog> {
    // Format 1 names chunks by their first entry, so its listing has to begin a whole chunk earlier.
    await this.#list(this.#isFormat1 ? Math.max(0, index - CHUNK_ENTRIES_MAX) : index);
    this.#end = index;
    if (!this.#isFormat1) await this.#follow();
    return this.#result(index);
  }

  async all(baseIndexes: readonly number[]): Promise<FoundLog> {
    await this.#list(0);
    if (this.#isFormat1 || baseIndexes.length === 0) return this.#result(0);
    for (const baseIndex of baseIndexes) {
      if (baseIndex <= this.#end) continue;
      this.#end = baseIndex;
      await this.#listIfExhausted();
      await this.#follow();
    }
    await this.#readLastPointer();
    return this.#result(0);
  }

  /** Advances the end through listed chunks and pointers, up to the first entry that no existing chunk contains. */
  async #follow(): Promise<void> {
    while (await this.#add(await this.#pointerAfter(this.#passListed()))) {
      this.#end = this.#unlisted.at(-1)!.last;
      await this.#listIfExhausted();
    }
  }

  /** Advances the end through the listed chunks that continue it. Returns the first entry of the last of them. */
  #passListed(): number {
    let lastFirst = Infinity;
    while ((this.#ahead.at(-1)?.first ?? Infinity) <= this.#end + 1) {
      const { first, last } = this.#ahead.pop()!;
      if (last > this.#end) {
        lastFirst = first;
        this.#end = last;
      }
    }
    return lastFirst;
  }

  /**
   * Reads the pointer that leads beyond the end. The search starts at `lastFirst`, the first entry of the last known
   * chunk. That chunk may be left over from a failed upload, and the entry after it then has no pointer.
   */
  async #pointerAfter(lastFirst: number): Promise<Pointed | undefined> {
    for (let index = lastFirst; index <= this.#end;) {
      const pointed = await pointedChunk(this.#objects, this.#folder, index);
      if (pointed !== undefined && pointed.last > this.#end) return pointed;
      index = (pointed?.last ?? this.#end) + 1;
    }
    return await pointedChunk(this.#objects, this.#folder, this.#end + 1);
  }

  /** Learns how far the log once went. One listing does that, however many chunks and pointers are missing. */
  async #readLastPointer(): Promise<void> {
    const listed = await this.#objects.list(`${this.#folder}/entries/`, entryPointerName(this.#folder, this.#end));
    const index = listed.flatMap(({ name }) => numberOf(name) ?? []).at(-1);
    if (index === undefined) return;
    // A running archiver may have continued the log since the search ended.
    await this.#follow();
    if (index > this.#end) await this.#add(await pointedChunk(this.#objects, this.#folder, index));
  }

  /** Records what a pointer proves. Returns true if it names an existing chunk that no listing has shown. */
  async #add(pointed: Pointed | undefined): Promise<boolean> {
    if (pointed === undefined) return false;
    const { chunk, last } = pointed;
    if (chunk !== undefined && this.#found.has(chunk.name)) return false;
    // A chunk that cannot be decrypted exists. Its damage is reported when it is read.
    const isMissing = chunk === undefined ||
      await unlessDamaged(this.#objects.read(chunk.name, 1).then((data) => data === undefined));
    if (isMissing) {
      this.#missingIndex = Math.max(this.#missingIndex, last);
      return false;
    }
    this.#unlisted.push(chunk);
    this.#found.set(chunk.name, chunk);
    return true;
  }

  /** Lists again if the last listing shows nothing beyond the end, since the object store may have cut it short. */
  async #listIfExhausted(): Promise<void> {
    while (this.#ahead.length > 0 && this.#ahead.at(-1)!.last <= this.#end) this.#ahead.pop();
    if (this.#ahead.length === 0) await this.#list(this.#end);
  }

  async #list(from: number): Promise<void> {
    const listed = await this.#objects.list(`${this.#folder}/log/`, `${this.#folder}/log/${indexText(from)}`);
    for (const object of listed) this.#found.set(object.name, object);
    this.#ahead = listingOf(listed).chunks.reverse();
  }

  #result(index: number): FoundLog {
    const all = listingOf([...this.#found.values()]);
    const chunks = all.chunks.filter(({ last }) => last > index);
    return { ...all, chunks, unlisted: this.#unlisted, missingIndex: this.#missingIndex };
  }
}

export function listingOf(found: readonly StoredObject[]): LogListing {
  const chunks: ChunkName[] = [];
  const heartbeats: HeartbeatName[] = [];
  for (const { name, size } of found.toSorted((a, b) => a.name < b.name ? -1 : 1)) {
    const chunk = parseChunkName(name, size);
    const heartbeat = chunk === undefined ? parseHeartbeatName(name) : undefined;
    if (chunk !== undefined) chunks.push(chunk);
    if (heartbeat !== undefined) heartbeats.push(heartbeat);
  }
  const lastName = [chunks.at(-1)?.name ?? "", heartbeats.at(-1)?.name ?? ""].sort()[1];
  return { chunks: chunks.sort((a, b) => a.first - b.first), heartbeats, lastName };
}
