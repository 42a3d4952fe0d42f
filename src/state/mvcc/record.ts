/**
 * Records: one revision of a key in the form in which it is served.
 *
 *     0x12  varint(size of KeyValue)  KeyValue
 *
 *     KeyValue (mvccpb, frozen: its bytes are stored by etcd and enter HashKV), zero and empty fields left out:
 *     0x0a varint(len) key | 0x10 create_revision | 0x18 mod_revision | 0x20 version | 0x2a varint(len) value | 0x30 lease
 *     a tombstone's KeyValue has the key only
 *
 * For keys_only, the bytes before and after the value are copied under a new length.
 * The functions here read bytes that the store wrote or checked, and therefore trust them.
 */

import { varint64Size, varintSize, writeVarint, writeVarint64 } from "../../base/varint.ts";
import { copyBytes } from "../../base/memory/native_bytes.ts";
import { WireError, WireReader } from "../../base/varint.ts";
import type { Handles } from "../../base/handles.ts";
import { RangeResponseTag } from "../../gen/fields/etcdserverpb.ts";
import { KeyValueTag } from "../../gen/fields/mvccpb.ts";

true satisfies Handles<typeof KeyValueTag, "key" | "createRevision" | "modRevision" | "version" | "value" | "lease">;

/** The first byte of a record: the tag of `RangeResponse.kvs`, `PutResponse.prev_kv` and `Event.kv`. */
const TAG_FRAME = RangeResponseTag.kvs;
const VARINT_SIZE_MAX = 10;

/** The size of the KeyValue of a put. Revisions and version are above zero. */
export function putSize(
  keySize: number,
  create: number,
  mod: number,
  version: number,
  valueSize: number,
  lease: bigint,
): number {
  let size = 3 + varintSize(create) + varintSize(mod) + varintSize(version);
  if (keySize > 0) size += 1 + varintSize(keySize) + keySize;
  if (valueSize > 0) size += 1 + varintSize(valueSize) + valueSize;
  if (lease !== 0n) size += 1 + varint64Size(lease);
  return size;
}

/** The size of a record around a KeyValue of `size` bytes. */
export function framedSize(size: number): number {
  return 1 + varintSize(size) + size;
}

export function writePut(
  target: Uint8Array,
  offset: number,
  size: number,
  key: Uint8Array,
  create: number,
  mod: number,
  version: number,
  value: Uint8Array,
  lease: bigint,
): void {
  target[offset] = TAG_FRAME;
  let at = writeVarint(target, offset + 1, size);
  if (key.length > 0) {
    target[at] = KeyValueTag.key;
    at = writeVarint(target, at + 1, key.length);
    target.set(key, at);
    at += key.length;
  }
  target[at] = KeyValueTag.createRevision;
  at = writeVarint(target, at + 1, create);
  target[at] = KeyValueTag.modRevision;
  at = writeVarint(target, at + 1, mod);
  target[at] = KeyValueTag.version;
  at = writeVarint(target, at + 1, version);
  if (value.length > 0) {
    target[at] = KeyValueTag.value;
    at = writeVarint(target, at + 1, value.length);
    target.set(value, at);
    at += value.length;
  }
  if (lease !== 0n) {
    target[at] = KeyValueTag.lease;
    writeVarint64(target, at + 1, lease);
  }
}

/** Returns the size of a record's KeyValue if its value is replaced by `value`, which must not be empty. */
export function sizeWithValue(view: RecordView, value: Uint8Array): number {
  return view.headEnd - view.start + framedSize(value.length) + view.end - view.leaseStart;
}

/** Writes a copy of a record with its value replaced. The value and the lease are short, so loops copy them. */
export function writeWithValue(target: Uint8Array, offset: number, view: RecordView, value: Uint8Array): void {
  const { bytes, headEnd, end } = view;
  let at = writeFrame(target, offset, sizeWithValue(view, value));
  copyBytes(bytes, view.start, headEnd, target, at);
  at += headEnd - view.start;
  target[at] = KeyValueTag.value;
  at = writeVarint(target, at + 1, value.length);
  for (let i = 0; i < value.length; i++) target[at++] = value[i];
  for (let i = view.leaseStart; i < end; i++) target[at++] = bytes[i];
}

/** Writes the tag and length for a KeyValue of `size` bytes, and returns the offset after it. */
export function writeFrame(target: Uint8Array, offset: number, size: number): number {
  target[offset] = TAG_FRAME;
  return writeVarint(target, offset + 1, size);
}

/** The size of the KeyValue of a tombstone. */
export function tombstoneSize(keySize: number): number {
  return keySize === 0 ? 0 : 1 + varintSize(keySize) + keySize;
}

/** Writes a tombstone's record for the key at `source[start, start + keySize)`. */
export function writeTombstone(
  target: Uint8Array,
  offset: number,
  source: Uint8Array,
  start: number,
  keySize: number,
): void {
  target[offset] = TAG_FRAME;
  let at = writeVarint(target, offset + 1, tombstoneSize(keySize));
  if (keySize === 0) return;
  target[at] = KeyValueTag.key;
  at = writeVarint(target, at + 1, keySize);
  copyBytes(source, start, start + keySize, target, at);
}

/** Writes the KeyValue of a DELETE event, {key, mod_revision}, framed, and returns the offset after it. */
export function writeDeleteEvent(target: Uint8Array, offset: number, view: RecordView, mod: number): number {
  const tombstone = view.end - view.start;
  target[offset] = TAG_FRAME;
  let at = writeVarint(target, offset + 1, tombstone + 1 + varintSize(mod));
  copyBytes(view.bytes, view.start, view.end, target, at);
  at += tombstone;
  target[at] = KeyValueTag.modRevision;
  return writeVarint(target, at + 1, mod);
}

/** The size of what `writeDeleteEvent` writes. */
export function deleteEventSize(view: RecordView, mod: number): number {
  return framedSize(view.end - view.start + 1 + varintSize(mod));
}

/**
 * The size of the KeyValue in the record at `offset`. Any other length-delimited field can be read like a record.
 *
 * Sizes and offsets fit into 31 bits. `| 0` tells the compiler so, which otherwise computes them as doubles.
 */
export function keyValueSizeAt(bytes: Uint8Array, offset: number): number {
  for (let at = offset + 1 | 0, size = 0, shift = 0;; shift = shift + 7 | 0) {
    const byte = bytes[at];
    size |= (byte & 0x7f) << shift;
    if ((byte & 0x80) === 0) return size;
    at = at + 1 | 0;
  }
}

/** The offset after the tag at `offset` and the varint that follows it, which is a number or a length. */
export function afterVarint(bytes: Uint8Array, offset: number): number {
  let at = offset + 1 | 0;
  while (bytes[at] >= 0x80) at = at + 1 | 0;
  return at + 1 | 0;
}

/** The size of the whole record at `offset`. */
export function recordSizeAt(bytes: Uint8Array, offset: number): number {
  return afterVarint(bytes, offset) - offset + keyValueSizeAt(bytes, offset) | 0;
}

/** The offset after the key, revisions and version of the KeyValue `bytes[start, end)`. It decodes none of them. */
export function headEndAt(bytes: Uint8Array, start: number, end: number): number {
  let at = start | 0;
  if (at < end && bytes[at] === KeyValueTag.key) at = at + recordSizeAt(bytes, at) | 0;
  while (at < end && bytes[at] < KeyValueTag.value) at = afterVarint(bytes, at) | 0;
  return at;
}

/** The bytes of the value field at `headEnd`, with its tag and length. It is 0 if the KeyValue has no value. */
function valueFieldSize(bytes: Uint8Array, headEnd: number, end: number): number {
  return headEnd < end && bytes[headEnd] === KeyValueTag.value ? recordSizeAt(bytes, headEnd) : 0;
}

/** The size of what `writeWithoutValue` writes. */
export function sizeWithoutValue(bytes: Uint8Array, offset: number): number {
  const start = afterVarint(bytes, offset);
  const size = keyValueSizeAt(bytes, offset);
  const end = start + size | 0;
  return framedSize(size - valueFieldSize(bytes, headEndAt(bytes, start, end), end) | 0);
}

/** Copies the record at `offset` of `bytes` without its value, and returns the offset in `target` after it. */
export function writeWithoutValue(target: Uint8Array, targetOffset: number, bytes: Uint8Array, offset: number): number {
  const start = afterVarint(bytes, offset);
  const end = start + keyValueSizeAt(bytes, offset) | 0;
  const headEnd = headEndAt(bytes, start, end);
  const valueSize = valueFieldSize(bytes, headEnd, end);
  let at = writeFrame(target, targetOffset, end - start - valueSize | 0) | 0;
  copyBytes(bytes, start, headEnd, target, at);
  at = at + headEnd - start | 0;
  for (let i = headEnd + valueSize | 0; i < end; i++) target[at++] = bytes[i];
  return at;
}

/**
 * A reusable decoder that locates the fields of a stored KeyValue without copying it. The fields are valid until the
 * store next changes or one of its jobs runs a step, because records can then move in memory.
 */
export class RecordView {
  bytes: Uint8Array;
  /** The KeyValue is bytes[start, end). */
  start = 0;
  end = 0;
  keyStart = 0;
  keyEnd = 0;
  createRevision = 0;
  modRevision = 0;
  version = 0;
  /** The offset after the key, revision and version fields, where the value and lease fields begin. */
  headEnd = 0;
  valueStart = 0;
  valueEnd = 0;
  /** The sizes of the KeyValue and of its value. They are also correct after `readHead`, which omits the value. */
  size = 0;
  valueSize = 0;
  // The offset of the lease field's tag. It equals `end` if there is no lease.
  leaseStart = 0;
  #position = 0;

  constructor() {
    this.bytes = new Uint8Array(0);
  }

  /** Reads the record at `offset`. A tombstone has zero revisions and version. */
  read(bytes: Uint8Array, offset: number): void {
    this.bytes = bytes;
    this.#position = offset + 1;
    const size = this.#varint();
    this.readKeyValue(bytes, this.#position, size);
  }

  /** Reads a KeyValue that has no tag and length before it. */
  readKeyValue(bytes: Uint8Array, start: number, size: number): void {
    this.bytes = bytes;
    let at = start;
    const end = at + size;
    this.start = at;
    this.end = end;
    this.keyStart = at;
    this.keyEnd = at;
    this.createRevision = 0;
    this.modRevision = 0;
    this.version = 0;
    if (at < end && bytes[at] === KeyValueTag.key) {
      this.#position = at + 1;
      const keySize = this.#varint();
      this.keyStart = this.#position;
      at = this.keyStart + keySize;
      this.keyEnd = at;
    }
    if (at < end && bytes[at] === KeyValueTag.createRevision) {
      this.#position = at + 1;
      this.createRevision = this.#varint();
      at = this.#position;
    }
    if (at < end && bytes[at] === KeyValueTag.modRevision) {
      this.#position = at + 1;
      this.modRevision = this.#varint();
      at = this.#position;
    }
    if (at < end && bytes[at] === KeyValueTag.version) {
      this.#position = at + 1;
      this.version = this.#varint();
      at = this.#position;
    }
    this.headEnd = at;
    this.valueStart = at;
    this.valueEnd = at;
    if (at < end && bytes[at] === KeyValueTag.value) {
      this.#position = at + 1;
      const valueSize = this.#varint();
      this.valueStart = this.#position;
      at = this.valueStart + valueSize;
      this.valueEnd = at;
    }
    this.leaseStart = at;
    this.size = size;
    this.valueSize = this.valueEnd - this.valueStart;
  }

  /** A copy of the key. */
  key(): Uint8Array {
    return this.bytes.slice(this.keyStart, this.keyEnd);
  }

  /** A view of the value. */
  value(): Uint8Array {
    return this.bytes.subarray(this.valueStart, this.valueEnd);
  }

  /** The lease ID, or 0n if there is none. */
  get lease(): bigint {
    if (this.leaseStart === this.end) return 0n;
    return new WireReader(this.bytes, this.leaseStart + 1, this.end).exactInt64();
  }

  #varint(): number {
    const bytes = this.bytes;
    let at = this.#position;
    let byte = bytes[at++];
    if (byte < 0x80) {
      this.#position = at;
      return byte;
    }
    let value = byte & 0x7f;
    let scale = 128;
    do {
      byte = bytes[at++];
      value += (byte & 0x7f) * scale;
      scale *= 128;
    } while (byte >= 0x80);
    this.#position = at;
    return value;
  }
}

/**
 * Checks the KeyValue bytes[start, end) from outside (a database file): throws WireError unless its fields are what
 * etcd writes, in order.
 */
export function checkKeyValue(bytes: Uint8Array, start: number, end: number): void {
  let previous = 0;
  let at = start;
  while (at < end) {
    const tag = bytes[at++];
    if (tag <= previous) throw new WireError("fields of a KeyValue are out of order");
    previous = tag;
    const isBytes = tag === KeyValueTag.key || tag === KeyValueTag.value;
    if (
      !isBytes && tag !== KeyValueTag.createRevision && tag !== KeyValueTag.modRevision &&
      tag !== KeyValueTag.version && tag !== KeyValueTag.lease
    ) {
      throw new WireError(`a KeyValue has an unknown field: tag ${tag}`);
    }
    let value = 0;
    let scale = 1;
    let byte = 0x80;
    for (const last = at + VARINT_SIZE_MAX; byte >= 0x80; scale *= 128) {
      if (at === end) throw new WireError("unexpected end of a KeyValue");
      if (at === last) throw new WireError("a number in a KeyValue is too long");
      byte = bytes[at++];
      value += (byte & 0x7f) * scale;
    }
    if (!isBytes) continue;
    at += value;
    if (at > end) throw new WireError("unexpected end of a KeyValue");
  }
}
