/**
 * The objects of one timeline, which is the backup of one Raft log: bases (database copies) with their manifests,
 * chunks of WAL entries, heartbeats that record idle time, and pointers (pointers.ts). Everything is checked when it is
 * stored and when it is read.
 */

import { equalBytes } from "../base/bytes.ts";
import type { Logger } from "../io/log.ts";
import { type Objects, ObjectsError, type StoredObject } from "../io/objects.ts";
import { DamagedObjectError, MissingObjectError, unlessDamaged } from "./error.ts";
import {
  type Chunk,
  type ChunkHead,
  decodeChunk,
  decodeHead,
  decodeHeartbeat,
  decodeManifest,
  type EncodedObject,
  encodeJson,
  FORMAT,
  HEAD_SIZE_MAX,
  type Heartbeat,
  type Manifest,
  type Tools,
  unpack,
} from "./format.ts";
import { type FoundLog, listingOf, type LogListing, LogSearch } from "./log_search.ts";
import {
  type ChunkName,
  entryPointerName,
  folderOf,
  type HeartbeatName,
  indexText,
  isManifestName,
  numberOf,
  type TimelineName,
} from "./names.ts";
import { basesFrom, readPointer } from "./pointers.ts";

const READ_SUFFIX = "-read.json";

export interface ArchiveParts extends Tools {
  readonly objects: Objects;
  readonly log: Logger;
}

export type Piece = Manifest["pieces"][number];

/** The objects of one recording. That is a whole timeline, unless a folder of format 1 holds several. */
export interface RecordingObjects {
  readonly timeline: Timeline;
  /** The ID that `--timeline` accepts. */
  readonly id: string;
  /** The bases, oldest first. */
  readonly bases: readonly Manifest[];
  readonly chunks: readonly ChunkName[];
  /** Whether its folder holds another recording as well. */
  readonly isMixed: boolean;
}

export class Timeline {
  readonly name: TimelineName;
  readonly parts: ArchiveParts;

  constructor(parts: ArchiveParts, name: TimelineName) {
    this.parts = parts;
    this.name = name;
  }

  get isFormat1(): boolean {
    return this.name.number === 0;
  }

  /** Lists the objects in one subfolder of the timeline, or in all subfolders if `part` is empty. */
  list(part: "base/" | "log/" | "entries/" | "verified/" | ""): Promise<StoredObject[]> {
    return this.parts.objects.list(`${this.name.folder}/${part}`);
  }

  /** The complete bases, oldest first. Damaged manifests are reported and skipped. */
  async bases(onDamage?: (error: Error) => void): Promise<Manifest[]> {
    const first = await this.firstBase();
    const found: Manifest[] = [];
    const listed = (await this.list("base/")).map(({ name }) => name).filter(isManifestName);
    const newest = [first?.name ?? "", ...listed].filter(isManifestName).sort().at(-1);
    const pointed = first === undefined || newest === undefined ? [] : await basesFrom(this.parts.objects, newest);
    for (const name of [...new Set([...listed, ...pointed])].sort()) {
      // A pointer remains after its base has expired. So report an unreadable manifest only if the listing showed it.
      const manifest = await unlessDamaged(this.readManifest(name), listed.includes(name) ? onDamage : undefined);
      if (manifest !== undefined) found.push(manifest);
    }
    const fault = "a base was stored, but the store lists no intact one";
    if (first !== undefined && found.length === 0) {
      onDamage?.(new DamagedObjectError(`${this.name.folder}/base`, fault));
    }
    return found;
  }

  /**
   * The manifest with which the timeline began, which may have expired. Undefined if no pointer proves that the
   * timeline exists.
   */
  firstBase(): Promise<StoredObject | undefined> {
    return readPointer(this.parts.objects, entryPointerName(this.name.folder, 0));
  }

  /** Reports an object that a listing has omitted, although it was stored before that listing began. */
  warnOfUnlisted(name: string): void {
    this.parts.log.warn(
      "the object store does not list an object that it has; if the bucket is versioned, let the backup's noncurrent versions and then their delete markers expire",
      { "object": name },
    );
  }

  /** Finds the chunks with entries after `index`, and the heartbeats from `index` on. */
  log(index: number): Promise<FoundLog> {
    return new LogSearch(this.parts.objects, this.name).after(index);
  }

  /** Finds all chunks and heartbeats, given the sorted indexes of the bases. */
  wholeLog(baseIndexes: readonly number[]): Promise<FoundLog> {
    return new LogSearch(this.parts.objects, this.name).all(baseIndexes);
  }

  /** The log objects that the store lists after the name `after`. */
  async logAfter(after: string): Promise<LogListing> {
    return listingOf(await this.parts.objects.list(`${this.name.folder}/log/`, after));
  }

  /** Reads the manifest of a base backup. Rejects with DamagedObjectError if it is missing or fails its checks. */
  async readManifest(name: string): Promise<Manifest> {
    return decodeManifest(this.parts.crypto, name, await this.#read(name));
  }

  async readChunk({ name }: ChunkName): Promise<Chunk> {
    return await decodeChunk(this.parts, name, await this.#read(name));
  }

  async readHead({ name }: ChunkName): Promise<ChunkHead> {
    return decodeHead(this.parts.crypto, name, await this.#read(name, HEAD_SIZE_MAX));
  }

  /** Reads a heartbeat, or its successor if a running archiver has replaced it. Returns undefined if neither exists. */
  async readHeartbeat({ name, last }: HeartbeatName): Promise<Heartbeat | undefined> {
    const data = await this.parts.objects.read(name);
    if (data !== undefined) return decodeHeartbeat(this.parts.crypto, name, data);
    const next = (await this.logAfter(name)).heartbeats.findLast((heartbeat) => heartbeat.last === last);
    return next && await this.readHeartbeat(next);
  }

  async readPiece(piece: Piece): Promise<Uint8Array> {
    return unpack(this.parts, piece.name, await this.#read(piece.name), piece);
  }

  /** Stores a piece of a database next to its future manifest. */
  async storePiece(manifestName: string, data: Uint8Array): Promise<Piece> {
    const sha256 = this.parts.crypto.sha256(data).toHex();
    const name = `${folderOf(manifestName)}${sha256.slice(0, 16)}.zst`;
    await this.store({ name, data: this.parts.compression.compress(data) });
    return { name, size: data.length, sha256 };
  }

  /** Stores an object and reads it back. If the name is taken, an earlier attempt has stored the same bytes. */
  async store({ name, data }: EncodedObject): Promise<void> {
    const { objects } = this.parts;
    await objects.create(name, data);
    const stored = await unlessDamaged(objects.read(name));
    if (stored !== undefined && equalBytes(stored, data)) return;
    await objects.remove(name);
    throw new ObjectsError("away", `${objects.address} did not return ${name} as it was written; removed it`);
  }

  /**
   * Records that replaying the log up to `index` produced the same state as the base at that index, whose `digest` is
   * given. Without one, it records only that the base and the log after it could be replayed.
   */
  async storeVerified(index: number, digest?: object): Promise<void> {
    const name = `${this.name.folder}/verified/${indexText(index)}${digest ? ".json" : READ_SUFFIX}`;
    await this.parts.objects.create(name, encodeJson({ format: FORMAT, ...digest }));
  }

  /** Indexes of the bases that `verify` has proven, or with `orRead` also of those that it could only replay. */
  async verified({ orRead = false }: { orRead?: boolean } = {}): Promise<number[]> {
    const found = await this.list("verified/");
    return found.flatMap(({ name }) => numberOf(orRead ? name.replace(READ_SUFFIX, ".json") : name) ?? []);
  }

  async #read(name: string, sizeMax?: number): Promise<Uint8Array> {
    const data = await this.parts.objects.read(name, sizeMax);
    if (data === undefined) throw new MissingObjectError(name);
    return data;
  }
}
