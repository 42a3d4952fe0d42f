/**
 * raftpb.Message (frozen: on the wire, and etcd's).
 *
 *   Message   { 08 type  10 to  18 from  20 term  28 log term  30 index  3a size Entry ...  40 commit
 *               4a size Snapshot  50 reject  58 reject hint  62 size context }
 *   Entry     { 08 type  10 term  18 index  22 size data }
 *   Snapshot  { 0a size data  12 size SnapshotMetadata{ 0a size ConfState  10 index  18 term } }
 *
 * etcd up to 3.6 writes every number, even zero, and 3.5 also writes an empty snapshot into every message. 3.7 omits
 * fields that were never set. All of them accept missing fields, so this encoder omits zeros. An entry, however, always
 * has its type, term and index, as on disk: followers store what they are sent, and the tools of etcd 3.7 fail on
 * missing fields. Fields 13 (vote) and 14 (responses) are only for a member's own storage, and are skipped like unknown
 * fields.
 */

import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import {
  CLAMP_MAX,
  varintSize,
  WireError,
  WireReader,
  type WireWriter,
  writeVarint,
  writeVarint64,
} from "../../../base/varint.ts";
import { type ConfStateSchema, type Snapshot as ProtoSnapshot, SnapshotSchema } from "../../../gen/raftpb/raft_pb.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  type Entry,
  type Message,
  MessageType,
  newMessage,
  NO_MEMBER,
  type Snapshot,
} from "../../raft/mod.ts";
import { CodecError } from "./error.ts";

const TRAVELLING: ReadonlySet<MessageType> = new Set([
  MessageType.PROPOSAL,
  MessageType.APPEND,
  MessageType.APPEND_RESPONSE,
  MessageType.VOTE,
  MessageType.VOTE_RESPONSE,
  MessageType.SNAPSHOT,
  MessageType.HEARTBEAT,
  MessageType.HEARTBEAT_RESPONSE,
  MessageType.TRANSFER_LEADER,
  MessageType.TIMEOUT_NOW,
  MessageType.READ_INDEX,
  MessageType.READ_INDEX_RESPONSE,
  MessageType.PRE_VOTE,
  MessageType.PRE_VOTE_RESPONSE,
]);

/** Messages that members may send outside of any term. */
const TERMLESS: ReadonlySet<MessageType> = new Set([MessageType.PROPOSAL, MessageType.READ_INDEX]);

/** The maximum size of the fields before the entries: six numbers of up to ten bytes, each with a tag. */
const HEAD_SIZE_MAX = 66;

/** Writes the message without its length. Asserts that it is one that travels between members. */
export function writeMessage(writer: WireWriter, message: Message): void {
  assert(TRAVELLING.has(message.type), "only messages for other members are written");
  writer.reserve(HEAD_SIZE_MAX);
  const { bytes } = writer;
  let at = writer.position;
  bytes[at++] = 0x08;
  bytes[at++] = message.type;
  at = putId(bytes, at, 0x10, message.to);
  at = putId(bytes, at, 0x18, message.from);
  at = putNumber(bytes, at, 0x20, message.term);
  at = putNumber(bytes, at, 0x28, message.logTerm);
  writer.position = putNumber(bytes, at, 0x30, message.index);
  writeEntries(writer, message.entries);
  writer.integerField(8, message.commit);
  if (message.snapshot !== undefined) writer.messageField(9, encodeSnapshot(message.snapshot));
  writer.boolField(10, message.reject);
  writer.integerField(11, message.rejectHint);
  writer.bytesField(12, message.context);
}

function writeEntries(writer: WireWriter, entries: readonly Entry[]): void {
  for (let i = 0; i < entries.length; i++) {
    const size = encodedEntrySize(entries[i]);
    writer.reserve(1 + varintSize(size) + size);
    writer.bytes[writer.position] = 0x3a;
    writer.position = writeVarint(writer.bytes, writer.position + 1, size);
    writer.position = putEntry(writer.bytes, writer.position, entries[i]);
  }
}

/** Returns the number of bytes that `putEntry` writes for `entry`: the size of its protobuf encoding. */
export function encodedEntrySize(entry: Entry): number {
  const size = entry.data.length;
  return 4 + varintSize(entry.term) + varintSize(entry.index) + (size === 0 ? 0 : 1 + varintSize(size) + size);
}

/**
 * Encodes `entry` as protobuf into `bytes` at offset `at`, and returns the offset after it. The caller must provide
 * space for `encodedEntrySize(entry)` bytes.
 */
export function putEntry(bytes: Uint8Array, at: number, entry: Entry): number {
  const { data } = entry;
  bytes[at++] = 0x08;
  bytes[at++] = entry.type;
  bytes[at++] = 0x10;
  at = writeVarint(bytes, at, entry.term);
  bytes[at++] = 0x18;
  at = writeVarint(bytes, at, entry.index);
  if (data.length === 0) return at;
  bytes[at++] = 0x22;
  at = writeVarint(bytes, at, data.length);
  bytes.set(data, at);
  return at + data.length;
}

function putNumber(bytes: Uint8Array, at: number, tag: number, value: number): number {
  if (value === 0) return at;
  bytes[at++] = tag;
  return writeVarint(bytes, at, value);
}

function putId(bytes: Uint8Array, at: number, tag: number, id: bigint): number {
  if (id === NO_MEMBER) return at;
  bytes[at++] = tag;
  return writeVarint64(bytes, at, id);
}

/**
 * Encodes a Raft snapshot as protobuf. Snapshots are rare, so generated code writes and reads them. That code also
 * handles both packed and unpacked lists of member IDs.
 */
function encodeSnapshot({ index, term, confState, data }: Snapshot): Uint8Array {
  const metadata = {
    confState: confState as MessageInitShape<typeof ConfStateSchema>,
    index: BigInt(index),
    term: BigInt(term),
  };
  const snapshot = create(SnapshotSchema, { metadata });
  if (data.length > 0) snapshot.data = data;
  return toBinary(SnapshotSchema, snapshot);
}

/**
 * Reads the message in `frame`. Data and context are views, so the frame belongs to the message from now on. Refuses
 * SNAPSHOT, which never travels by itself. Throws CodecError.
 */
export function decodeMessage(frame: Uint8Array): Message {
  const message = decoded(frame, readMessage);
  if (message.type === MessageType.SNAPSHOT) throw new CodecError("a snapshot came without its database");
  checkMessage(message);
  return message;
}

/**
 * Decodes the SNAPSHOT message that precedes the database in a snapshot transfer. The message may keep views of
 * `frame`. Throws CodecError if it is malformed or has no `snapshot`.
 */
export function decodeSnapshotMessage(frame: Uint8Array): Message {
  const message = decoded(frame, readMessage);
  if (message.snapshot === undefined) {
    throw new CodecError(`a database came with a message of type ${message.type}, which has no snapshot`);
  }
  checkMessage(message);
  return message;
}

/** Runs `read` over `frame`, and throws every failure as a CodecError. */
export function decoded<T>(frame: Uint8Array, read: (reader: WireReader) => T): T {
  try {
    return read(new WireReader(frame));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new CodecError(`a message of ${frame.length} bytes is malformed: ${error.message}`, error);
  }
}

function readMessage(reader: WireReader): Message {
  const message = newMessage(MessageType.HUP, NO_MEMBER);
  let type = 0;
  let entries: Entry[] | undefined;
  let snapshot = EMPTY_BYTES;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === 0x08) type = reader.uint64();
    else if (tag === 0x10) message.to = reader.exactUint64();
    else if (tag === 0x18) message.from = reader.exactUint64();
    else if (tag === 0x20) message.term = position(reader.uint64(), "term");
    else if (tag === 0x28) message.logTerm = position(reader.uint64(), "log term");
    else if (tag === 0x30) message.index = position(reader.uint64(), "index");
    else if (tag === 0x3a) (entries ??= []).push(readEntry(reader, reader.length()));
    else if (tag === 0x40) message.commit = position(reader.uint64(), "commit index");
    else if (tag === 0x4a) snapshot = reader.view();
    else if (tag === 0x50) message.reject = reader.bool();
    else if (tag === 0x58) message.rejectHint = position(reader.uint64(), "reject hint");
    else if (tag === 0x62) message.context = reader.view();
    else reader.skip(tag);
  }
  if (!TRAVELLING.has(type as MessageType)) throw new CodecError(`messages of type ${type} do not travel`);
  message.type = type as MessageType;
  if (entries !== undefined) message.entries = entries;
  if (type === MessageType.SNAPSHOT) message.snapshot = decodeSnapshot(snapshot);
  return message;
}

/** Decodes a Raft entry from the reader's next `size` bytes. The caller must have checked that so many remain. */
export function readEntry(reader: WireReader, size: number): Entry {
  const end = reader.end;
  reader.end = reader.position + size;
  let type = 0;
  let term = 0;
  let index = 0;
  let data = EMPTY_BYTES;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === 0x08) type = reader.uint64();
    else if (tag === 0x10) term = position(reader.uint64(), "term of an entry");
    else if (tag === 0x18) index = position(reader.uint64(), "index of an entry");
    else if (tag === 0x22) data = reader.view();
    else reader.skip(tag);
  }
  reader.end = end;
  if (type !== 0 && type !== 1 && type !== 2) throw new CodecError(`there are no entries of type ${type}`);
  return { term, index, type, data, decoded: undefined };
}

function decodeSnapshot(bytes: Uint8Array): Snapshot {
  const { data, metadata } = parseSnapshot(bytes);
  const confState = metadata?.confState;
  const index = position(Number(metadata?.index ?? 0n), "index of a snapshot");
  const term = position(Number(metadata?.term ?? 0n), "term of a snapshot");
  if (index === 0 || term === 0 || confState === undefined) throw new CodecError("a snapshot of nothing");
  const { voters, learners, votersOutgoing, learnersNext, autoLeave } = confState;
  return { index, term, confState: { voters, learners, votersOutgoing, learnersNext, autoLeave }, data };
}

function parseSnapshot(bytes: Uint8Array): ProtoSnapshot {
  try {
    return fromBinary(SnapshotSchema, bytes);
  } catch (error) {
    throw new CodecError(`a snapshot's metadata is malformed: ${(error as Error).message}`, error);
  }
}

/** Validates a term or an index. Both count up from zero, so no real log reaches 2^53. */
function position(value: number, what: string): number {
  if (value >= CLAMP_MAX) throw new CodecError(`impossible ${what}`);
  return value;
}

/** Validates a received message. Throws CodecError if no correct member would send it, but Raft would act on it. */
export function checkMessage(message: Message): void {
  const { type, from, term } = message;
  // Raft would treat a message from one of these IDs as a response of this member's own storage.
  if (from === APPEND_THREAD || from === APPLY_THREAD) throw new CodecError("a message of a member's own storage");
  if (term === 0 && !TERMLESS.has(type) && !isLinkHeartbeat(message)) {
    throw new CodecError(`a message of type ${type} without a term`);
  }
  if (type === MessageType.APPEND) checkEntries(message);
}

/**
 * Throws CodecError unless an APPEND's entries have consecutive indexes from `index` + 1, and non-decreasing terms
 * between `logTerm` and `term`.
 */
function checkEntries({ index, logTerm, term, entries }: Message): void {
  let lastTerm = logTerm;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i];
    if (entry.index !== index + 1 + i) throw new CodecError(`entry ${entry.index} follows on entry ${index + i}`);
    if (entry.term < lastTerm || entry.term > term) {
      throw new CodecError(
        `entry ${entry.index} of term ${entry.term} follows on term ${lastTerm}, sent in term ${term}`,
      );
    }
    lastTerm = entry.term;
  }
}

/** Whether this is a link heartbeat, which only keeps an idle stream alive. */
export function isLinkHeartbeat({ type, to, from }: Message): boolean {
  return type === MessageType.HEARTBEAT && to === NO_MEMBER && from === NO_MEMBER;
}
