/**
 * The contents of an archive's objects (frozen); names.ts has their names. Objects never change.
 *
 *     chunk        | head: one line of JSON | the entries as WAL records, zstd |
 *     manifest     one line of JSON; `checksum` covers the other fields
 *     heartbeat    one line of JSON
 *
 * The name of a chunk or heartbeat contains the digest of its JSON line, and a head contains the digest of the records.
 * Each object names its timeline and the link of its position (link.ts), so an object of another log is rejected even
 * if it was copied into the folder. Format 1 had neither; its objects decode to the same types, without links.
 */

import * as v from "valibot";
import { concatBytes, utf8, utf8Text } from "../base/bytes.ts";
import { parseJson } from "../base/text/json_text.ts";
import type { Compression } from "../io/compression.ts";
import type { Crypto } from "../io/crypto.ts";
import { type Incarnation, isIncarnation, isRanges, type TermRange } from "../cluster/membership/mod.ts";
import type { Entry } from "../cluster/raft/mod.ts";
import { decodeEntries, encodeEntries, WalError } from "../storage/wal/mod.ts";
import { DamagedObjectError } from "./error.ts";
import { type ChainPosition, NO_LINK, positionAfter } from "./link.ts";
import { chunkName, heartbeatName, indexText, parseChunkName } from "./names.ts";

export const FORMAT = 2;

/**
 * Limits on a chunk's bytes, entries and notes (see NoteSchema). The entry that reaches a limit is the chunk's last.
 */
export const CHUNK_SIZE = 8 * 1024 * 1024;
export const CHUNK_ENTRIES_MAX = 100_000;
export const CHUNK_NOTES_MAX = 200;
/** Bytes of a chunk's records. Its last entry may be as large as any request. */
const CHUNK_SIZE_MAX = 1024 * 1024 * 1024;
/** Bytes of a chunk's head. */
export const HEAD_SIZE_MAX = 128 * 1024;

const NAME_DIGEST_DIGITS = 16;
const NEW_LINE = 0x0a;

const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const Digest = v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/));

/** [index, revision, ms]: all entries up to `index` were applied by `ms`, and the revision was at least `revision`. */
const NoteSchema = v.pipe(v.strictTuple([Count, Count, Count]), v.readonly());
export type Note = v.InferOutput<typeof NoteSchema>;

/**
 * A jump of the clock that one archiver has seen, and the first entry that its clock had dated. Releases up to 0.10.0
 * neither write nor read it.
 */
const JumpSchema = v.object({ ms: v.pipe(v.number(), v.safeInteger()), firstIndex: Count });
export type Jump = Readonly<v.InferOutput<typeof JumpSchema>>;

/** A period between two notes whose times cannot be restored: the cluster changed unobserved, or the clock jumped. */
const BreakSchema = v.object({
  kind: v.picklist(["pause", "clock"]),
  from: NoteSchema,
  to: NoteSchema,
  jump: v.optional(JumpSchema),
});
export type Break = Readonly<v.InferOutput<typeof BreakSchema>>;

/** Fields against which members check their own data. Release 0.2.0 neither writes nor reads them. */
const EVIDENCE = {
  /** The index ranges of the last Raft terms (the end of the failover log), up to the object's last entry. */
  ranges: v.optional(v.custom<readonly TermRange[]>(isRanges)),
  /** The peer URLs of all members when the object was written. Only releases up to 0.11.0 read them. */
  peerUrls: v.optional(v.pipe(v.array(v.string()), v.readonly())),
  /**
   * The IDs of all members; missing up to release 0.3.0. A snapshot file can be matched to its cluster only by these.
   */
  memberIds: v.optional(v.pipe(v.array(v.string()), v.readonly())),
};

const Head1Schema = v.object({
  format: v.literal(1),
  first: Count,
  last: Count,
  /** The term of the entry that precedes the chunk. */
  previousTerm: Count,
  /** The term of the chunk's last entry. */
  lastTerm: Count,
  /** Size and digest of the records. */
  size: v.pipe(Count, v.maxValue(CHUNK_SIZE_MAX)),
  sha256: Digest,
  /** The notes, in order. The last one is for the chunk's last entry. */
  notes: v.pipe(v.array(NoteSchema), v.minLength(1)),
});

const HeadSchema = v.object({
  ...Head1Schema.entries,
  format: v.literal(FORMAT),
  timeline: v.string(),
  previousLink: v.string(),
  lastLink: v.string(),
  breaks: v.array(BreakSchema),
  /** The last state of the cluster that a member confirmed, and the last time at which it did. */
  current: NoteSchema,
  ...EVIDENCE,
});
export type ChunkHead = Readonly<Omit<v.InferOutput<typeof HeadSchema>, "format">>;

const HeartbeatSchema = v.object({
  format: v.literal(FORMAT),
  timeline: v.string(),
  /** The breaks since the last chunk. The next chunk repeats them. */
  breaks: v.array(BreakSchema),
  current: NoteSchema,
});
export type Heartbeat = Readonly<Omit<v.InferOutput<typeof HeartbeatSchema>, "format">>;

/** Why and when a timeline began. Each of its manifests repeats this. */
const OriginSchema = v.object({
  reason: v.picklist(["first", "diverged", "forced", "gap", "damage"]),
  ms: Count,
  /** Releases up to 0.11.0 require this, and record the cluster that this one was restored from. It is now empty. */
  previousCluster: v.string(),
  /**
   * The identity and the ancestors of the cluster's incarnation. Missing for etcd, and in archives of earlier releases.
   */
  history: v.optional(v.custom<Incarnation>(isIncarnation)),
  /** The same for all timelines of one Raft log (ownership.ts). Releases up to 0.10.0 neither write nor read it. */
  logId: v.optional(v.string()),
});
export type Origin = Readonly<v.InferOutput<typeof OriginSchema>>;

const Manifest1Schema = v.object({
  format: v.literal(1),
  /** The last entry in the database. */
  index: Count,
  term: Count,
  revision: Count,
  compactRevision: Count,
  /** All entries in the database were applied by this time, in milliseconds since 1970. */
  ms: Count,
  /** The version of the database's schema; empty for etcd 3.5. */
  storageVersion: v.string(),
  size: Count,
  pieces: v.array(v.object({ name: v.string(), size: Count, sha256: Digest })),
});

const ManifestSchema = v.object({
  ...Manifest1Schema.entries,
  format: v.literal(FORMAT),
  /** The object name of this manifest. */
  name: v.string(),
  link: v.string(),
  /** The cluster's position at `ms`, which is `index` or later. */
  current: NoteSchema,
  origin: OriginSchema,
  ...EVIDENCE,
});
export type Manifest = Readonly<Omit<v.InferOutput<typeof ManifestSchema>, "format">>;

export interface Tools {
  readonly crypto: Crypto;
  readonly compression: Compression;
}

export interface Chunk {
  readonly head: ChunkHead;
  readonly entries: readonly Entry[];
}

export interface EncodedObject {
  readonly name: string;
  readonly data: Uint8Array;
}

export interface NewChunk extends Pick<ChunkHead, "notes" | "breaks" | "current" | keyof typeof EVIDENCE> {
  readonly previous: ChainPosition;
  readonly entries: readonly Entry[];
}

export function startOf(head: ChunkHead): ChainPosition {
  return { index: head.first - 1, term: head.previousTerm, link: head.previousLink };
}

export function endOf(head: ChunkHead): ChainPosition {
  return { index: head.last, term: head.lastTerm, link: head.lastLink };
}

/** Encodes WAL entries as a compressed chunk object, and names it. `timeline` is the folder of its timeline. */
export function encodeChunk({ crypto, compression }: Tools, timeline: string, chunk: NewChunk): EncodedObject {
  const { previous, entries, notes, breaks, current, ranges, peerUrls, memberIds } = chunk;
  const records = encodeEntries(entries, CHUNK_SIZE);
  const end = positionAfter(crypto, previous, entries);
  const head: ChunkHead = {
    timeline,
    first: entries[0].index,
    last: end.index,
    previousTerm: previous.term,
    previousLink: previous.link,
    lastTerm: end.term,
    lastLink: end.link,
    size: records.length,
    sha256: crypto.sha256(records).toHex(),
    notes,
    breaks,
    current,
    ranges,
    peerUrls,
    memberIds,
  };
  const line = encodeJson({ format: FORMAT, ...head });
  return {
    name: `${timeline}/log/${chunkName(head.first, head.last, nameDigest(crypto, line), breaks.length > 0)}`,
    data: concatBytes([line, compression.compress(records)]),
  };
}

/** Decodes the head of a chunk. `bytes` need only be the chunk's beginning. Throws DamagedObjectError. */
export function decodeHead(crypto: Crypto, name: string, bytes: Uint8Array): ChunkHead {
  return splitChunk(crypto, name, bytes).head;
}

/**
 * Decodes a chunk object into its head and its WAL entries. Rejects with DamagedObjectError unless the whole chunk
 * matches its head and its name.
 */
export async function decodeChunk(tools: Tools, name: string, bytes: Uint8Array): Promise<Chunk> {
  const { head, rest } = splitChunk(tools.crypto, name, bytes);
  const records = unpack(tools, name, rest, head);
  let entries: Entry[];
  try {
    entries = await decodeEntries(name, records);
  } catch (error) {
    if (!(error instanceof WalError)) throw error;
    throw new DamagedObjectError(name, error.message, { cause: error });
  }
  const count = head.last - head.first + 1;
  const isWhole = entries.length === count && entries.every(({ index }, i) => index === head.first + i);
  if (!isWhole || entries[count - 1].term !== head.lastTerm) {
    throw new DamagedObjectError(name, `it does not contain the entries ${head.first} to ${head.last}`);
  }
  return { head, entries };
}

function splitChunk(crypto: Crypto, name: string, bytes: Uint8Array): { head: ChunkHead; rest: Uint8Array } {
  const end = bytes.subarray(0, HEAD_SIZE_MAX).indexOf(NEW_LINE) + 1;
  if (end === 0) throw new DamagedObjectError(name, "its head is truncated");
  const line = bytes.subarray(0, end);
  const head = isFormat1(name) ? upgradeHead(name, line) : parseNamed(crypto, HeadSchema, name, line);
  const named = parseChunkName(name, 0);
  if (named === undefined || named.first !== head.first || named.last !== head.last) {
    throw new DamagedObjectError(name, `its head is for the entries ${head.first} to ${head.last}`);
  }
  if (head.notes.at(-1)![0] !== head.last) throw new DamagedObjectError(name, "its last entry has no time");
  return { head, rest: bytes.subarray(end) };
}

function upgradeHead(name: string, line: Uint8Array): ChunkHead {
  const head = parse(Head1Schema, name, readJson(name, line));
  const current = head.notes.at(-1)!;
  return { ...head, timeline: timelineOf(name), previousLink: NO_LINK, lastLink: NO_LINK, breaks: [], current };
}

export function encodeHeartbeat(crypto: Crypto, heartbeat: Heartbeat, last: number, count: number): EncodedObject {
  const data = encodeJson({ format: FORMAT, ...heartbeat });
  return { name: `${heartbeat.timeline}/log/${heartbeatName(last, count, nameDigest(crypto, data))}`, data };
}

/** Parses and verifies a heartbeat object, which records that the cluster was idle. Throws DamagedObjectError. */
export function decodeHeartbeat(crypto: Crypto, name: string, bytes: Uint8Array): Heartbeat {
  return parseNamed(crypto, HeartbeatSchema, name, bytes);
}

export function encodeManifest(crypto: Crypto, manifest: Manifest): EncodedObject {
  const fields = { format: FORMAT, ...manifest };
  return { name: manifest.name, data: encodeJson({ ...fields, checksum: crypto.sha256(encodeJson(fields)).toHex() }) };
}

/** Parses and verifies the manifest of a base backup. Throws DamagedObjectError. */
export function decodeManifest(crypto: Crypto, name: string, bytes: Uint8Array): Manifest {
  const { checksum, ...fields } = readJson(name, bytes);
  if (isFormat1(name)) return upgradeManifest(name, fields);
  const { format: _format, ...manifest } = parse(ManifestSchema, name, fields);
  if (checksum !== crypto.sha256(encodeJson(fields)).toHex()) throw new DamagedObjectError(name, "checksum mismatch");
  if (manifest.name !== name) throw new DamagedObjectError(name, `it is a copy of ${manifest.name}`);
  return manifest;
}

function upgradeManifest(name: string, fields: unknown): Manifest {
  const manifest = parse(Manifest1Schema, name, fields);
  const { index, revision, ms } = manifest;
  if (!name.includes(`/${indexText(index)}/`)) throw new DamagedObjectError(name, `it is the base of entry ${index}`);
  const origin: Origin = { reason: "first", ms, previousCluster: "" };
  return { ...manifest, name, link: NO_LINK, current: [index, revision, ms], origin };
}

export function encodeJson(value: unknown): Uint8Array {
  return utf8(`${JSON.stringify(value)}\n`);
}

/** Decompresses data of a known size and digest. Throws DamagedObjectError for anything else. */
export function unpack(
  { compression, crypto }: Tools,
  name: string,
  packed: Uint8Array,
  { size, sha256 }: { readonly size: number; readonly sha256: string },
): Uint8Array {
  let data: Uint8Array;
  try {
    data = compression.decompress(packed, size);
  } catch (error) {
    throw new DamagedObjectError(name, (error as Error).message, { cause: error });
  }
  if (data.length !== size || crypto.sha256(data).toHex() !== sha256) {
    throw new DamagedObjectError(name, "checksum mismatch");
  }
  return data;
}

/** Throws DamagedObjectError unless `bytes` are a JSON object. */
export function readJson(name: string, bytes: Uint8Array): Record<string, unknown> {
  const value = parseJson(utf8Text(bytes));
  if (value === undefined) throw new DamagedObjectError(name, "it is not valid JSON");
  if (typeof value !== "object" || value === null) throw new DamagedObjectError(name, "it is not a JSON object");
  return value as Record<string, unknown>;
}

function timelineOf(name: string): string {
  return name.slice(0, name.indexOf("/"));
}

function isFormat1(name: string): boolean {
  return !timelineOf(name).includes("-");
}

function nameDigest(crypto: Crypto, line: Uint8Array): string {
  return crypto.sha256(line).toHex().slice(0, NAME_DIGEST_DIGITS);
}

/** Parses a line whose digest is part of the object's name. */
function parseNamed<Output extends { readonly timeline: string }>(
  crypto: Crypto,
  schema: v.GenericSchema<unknown, Output>,
  name: string,
  line: Uint8Array,
): Output {
  const value = parse(schema, name, readJson(name, line));
  if (!name.includes(`-${nameDigest(crypto, line)}`)) throw new DamagedObjectError(name, "checksum mismatch");
  if (value.timeline !== timelineOf(name)) throw new DamagedObjectError(name, `it belongs to ${value.timeline}`);
  return value;
}

function parse<Output>(schema: v.GenericSchema<unknown, Output>, name: string, value: unknown): Output {
  const { format } = value as { readonly format?: unknown };
  if (typeof format === "number" && format > FORMAT) {
    throw new DamagedObjectError(name, `it has format ${format}, and this version reads up to ${FORMAT}: upgrade`);
  }
  const result = v.safeParse(schema, value);
  if (result.success) return result.output;
  const [issue] = result.issues;
  throw new DamagedObjectError(name, `${v.getDotPath(issue) ?? "it"}: ${issue.message}`);
}
