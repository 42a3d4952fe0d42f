/**
 * Responses as parts: runs of bytes already in wire form, and sources that copy large contents out of the store only
 * when there is space for them on the wire.
 */
import type { Handles } from "../../base/handles.ts";
import { RangeResponseTag, ResponseHeaderField, ResponseHeaderTag } from "../../gen/fields/etcdserverpb.ts";
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { WireReader, WireWriter } from "../../base/varint.ts";

true satisfies Handles<typeof ResponseHeaderField, "clusterId" | "memberId" | "revision" | "raftTerm">;

/** All of etcd's responses have their header under the same tag. */
const HEADER_TAG = RangeResponseTag.header;
const reader = new WireReader(EMPTY_BYTES);

/**
 * The revision in the header that a response begins with; 0 if there is none. The rest of the response may be missing.
 */
export function responseRevision(response: Uint8Array = EMPTY_BYTES): number {
  if (response[0] !== HEADER_TAG) return 0;
  reader.reset(response, 1);
  const size = reader.uint64();
  reader.end = Math.min(reader.end, reader.position + size);
  let tag = reader.nextTag();
  for (; tag !== 0 && tag !== ResponseHeaderTag.revision; tag = reader.nextTag()) reader.skip(tag);
  const revision = tag === 0 ? 0 : reader.int64();
  // Reset the shared reader, which would otherwise keep a large response in memory.
  reader.reset(EMPTY_BYTES);
  return revision;
}

/** A part of a response that is produced on demand. `size` is exact, and the methods are as in `MessageBody`. */
export interface PartSource {
  readonly size: number;
  read(target: Uint8Array): number;
  whenReadable(): Promise<void>;
}

export type Part = Uint8Array | PartSource;

/** A message made of consecutive parts. Closing it ends the memory reservation that covers them. */
export class Parts implements PartSource {
  readonly size: number;
  readonly #parts: readonly Part[];
  #next = 0;
  /** Bytes already read of a Uint8Array part, or of a source. */
  #consumed = 0;
  readonly #reservation: { end(): void };

  constructor(parts: readonly Part[], reservation: { end(): void }) {
    this.#parts = parts;
    this.#reservation = reservation;
    let size = 0;
    for (const part of parts) size += part instanceof Uint8Array ? part.length : part.size;
    this.size = size;
  }

  /** The first part, which has the response's header, if that part is plain bytes. */
  get head(): Uint8Array | undefined {
    const first = this.#parts[0];
    return first instanceof Uint8Array ? first : undefined;
  }

  read(target: Uint8Array): number {
    let offset = 0;
    while (offset < target.length && this.#next < this.#parts.length) {
      const part = this.#parts[this.#next];
      const size = part instanceof Uint8Array ? part.length : part.size;
      if (this.#consumed < size) {
        const room = target.subarray(offset);
        let count: number;
        if (part instanceof Uint8Array) {
          count = Math.min(room.length, size - this.#consumed);
          room.set(part.subarray(this.#consumed, this.#consumed + count));
        } else count = part.read(room);
        this.#consumed += count;
        offset += count;
        if (count === 0) break;
      }
      if (this.#consumed >= size) {
        this.#next++;
        this.#consumed = 0;
      }
    }
    return offset;
  }

  whenReadable(): Promise<void> {
    const part = this.#parts[this.#next];
    assert(!(part instanceof Uint8Array), "only a source makes its reader wait");
    return part.whenReadable();
  }

  close(): void {
    this.#reservation.end();
  }
}

/** The cluster ID and member ID of every response header. They are encoded once, because bigints are slow to write. */
export class HeaderIdentity {
  readonly bytes: Uint8Array;

  constructor(clusterId: bigint, memberId: bigint) {
    const writer = new WireWriter(32);
    writer.integer64Field(ResponseHeaderField.clusterId, clusterId);
    writer.integer64Field(ResponseHeaderField.memberId, memberId);
    this.bytes = writer.finish();
  }
}

/** Writes etcdserverpb.ResponseHeader as field 1 of the response that follows. */
export function writeResponseHeader(
  writer: WireWriter,
  identity: HeaderIdentity,
  revision: number,
  raftTerm: number,
): void {
  const start = writer.position;
  // A header is shorter than 128 bytes: its length takes one byte, filled in afterwards.
  writer.reserve(2);
  writer.position = start + 2;
  writer.raw(identity.bytes);
  writer.integerField(ResponseHeaderField.revision, revision);
  writer.integerField(ResponseHeaderField.raftTerm, raftTerm);
  writer.bytes[start] = HEADER_TAG;
  writer.bytes[start + 1] = writer.position - start - 2;
}
