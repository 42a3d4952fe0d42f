import type { DescMessage } from "@bufbuild/protobuf";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { copyBytes } from "../../base/memory/native_bytes.ts";
import { WIRE_BYTES, WireError, WireReader, wireTag } from "../../base/varint.ts";
import { KV, PutRequestSchema } from "../../gen/etcdserverpb/kv_pb.ts";
import { pathOf } from "../../transport/rpc/call/mod.ts";

/** How many leading bytes of a request are kept, so that its keys can be reported if the call is slow. */
const REQUEST_HEAD_SIZE = 160;
/** The maximum number of buffers in the pool. */
const REQUEST_HEADS_MAX = 4096;

/** The requests that name keys, by path. */
const SCHEMAS: ReadonlyMap<string, DescMessage> = new Map(KV.methods.map((rpc) => [pathOf(rpc), rpc.input]));
/** The protobuf tag of a put's key. For a key shorter than 128 bytes, the byte after the tag is the key's size. */
const KEY_TAG = wireTag(PutRequestSchema.field.key.number, WIRE_BYTES);

export type HeadKeeper = (request: Uint8Array) => Uint8Array;

/**
 * Keeps the first bytes (the head) of each request in progress. A call is known to be slow only when it ends, and by
 * then its request is gone. The buffers are pooled, so a call costs a copy of a few dozen bytes and no garbage.
 */
export class RequestHeads {
  readonly #free: Uint8Array[] = [];

  /** Returns a function that copies the head of a request, or undefined if the method's requests contain no keys. */
  keeperOf(path: string): HeadKeeper | undefined {
    const isPut = SCHEMAS.get(path) === PutRequestSchema;
    return SCHEMAS.has(path) ? (request) => this.#keep(request, isPut) : undefined;
  }

  #keep(request: Uint8Array, isPut: boolean): Uint8Array {
    // The last byte holds the number of bytes copied.
    const head = this.#free.pop() ?? new Uint8Array(REQUEST_HEAD_SIZE + 1);
    // Only the key of a put is copied, since its value is never reported.
    const isShortKey = isPut && request[0] === KEY_TAG && request[1] < 0x80;
    const size = Math.min(request.length, isShortKey ? 2 + request[1] : REQUEST_HEAD_SIZE);
    copyBytes(request, 0, size, head, 0);
    head[REQUEST_HEAD_SIZE] = size;
    return head;
  }

  /** Returns a buffer to the pool. The buffers of calls that never complete are left to the garbage collector. */
  release(head: Uint8Array): void {
    if (this.#free.length < REQUEST_HEADS_MAX) this.#free.push(head);
  }
}

/** The first key or range that a request reads or writes. */
export interface NamedKeys {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** Returns the first key or range in the head of a request, or undefined if the head is too short to contain it. */
export function keysIn(path: string, head: Uint8Array): NamedKeys | undefined {
  const schema = SCHEMAS.get(path);
  return schema && attempt(() => keysOf(new WireReader(head, 0, head[REQUEST_HEAD_SIZE]), schema), WireError);
}

function keysOf(reader: WireReader, schema: DescMessage): NamedKeys | undefined {
  let key: Uint8Array | undefined;
  let rangeEnd = EMPTY_BYTES;
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    const field = schema.fields.find(({ number }) => number === tag >>> 3);
    if ((tag & 7) !== WIRE_BYTES) {
      reader.skip(tag);
      continue;
    }
    const size = reader.uint64();
    const start = reader.position;
    const isWhole = start + size <= reader.end;
    const inner = field?.message;
    // A nested message that is truncated may still have its keys within the head.
    const found = inner && keysOf(new WireReader(reader.bytes, start, Math.min(start + size, reader.end)), inner);
    if (found !== undefined) return found;
    // If `range_end` is truncated, report nothing, because a range without its end would look like a single key.
    if (!isWhole) return field?.name === "range_end" ? undefined : withKey(key, rangeEnd);
    if (field?.name === "key") key = reader.bytes.slice(start, start + size);
    else if (field?.name === "range_end") rangeEnd = reader.bytes.slice(start, start + size);
    reader.position = start + size;
  }
  return withKey(key, rangeEnd);
}

function withKey(key: Uint8Array | undefined, rangeEnd: Uint8Array): NamedKeys | undefined {
  return key && { key, rangeEnd };
}
