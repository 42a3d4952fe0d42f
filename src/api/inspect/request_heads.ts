import type { DescMessage } from "@bufbuild/protobuf";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { WIRE_BYTES, WireError, WireReader, wireTag } from "../../base/varint.ts";
import { KV, PutRequestSchema } from "../../gen/etcdserverpb/kv_pb.ts";
import { pathOf } from "../../transport/rpc/call/mod.ts";

/** Of each request under way so many bytes are kept, to name its keys if it turns out to be slow; so many places are used again. */
const REQUEST_HEAD_SIZE = 160;
const REQUEST_HEADS_MAX = 4096;

/** The requests that name keys, by path. */
const SCHEMAS: ReadonlyMap<string, DescMessage> = new Map(KV.methods.map((rpc) => [pathOf(rpc), rpc.input]));
/** The byte after this tag is the size of a put's key, if that is below 128. */
const KEY_TAG = wireTag(PutRequestSchema.field.key.number, WIRE_BYTES);

export type HeadKeeper = (request: Uint8Array) => Uint8Array;

/**
 * The beginnings of requests under way, as only their ends tell which were slow, and by then the requests are gone. Their places
 * are used again, so that a call costs a copy of some dozen bytes and makes nothing to be collected.
 */
export class RequestHeads {
  readonly #free: Uint8Array[] = [];

  /** What keeps the beginning of each request of a method. Undefined: its requests name no keys. */
  keeperOf(path: string): HeadKeeper | undefined {
    const isPut = SCHEMAS.get(path) === PutRequestSchema;
    return SCHEMAS.has(path) ? (request) => this.#keep(request, isPut) : undefined;
  }

  #keep(request: Uint8Array, isPut: boolean): Uint8Array {
    // The last byte is for the size.
    const head = this.#free.pop() ?? new Uint8Array(REQUEST_HEAD_SIZE + 1);
    // Of a put only its key: that takes 20 ns instead of 75.
    const isShortKey = isPut && request[0] === KEY_TAG && request[1] < 0x80;
    const size = Math.min(request.length, isShortKey ? 2 + request[1] : REQUEST_HEAD_SIZE);
    for (let i = 0; i < size; i++) head[i] = request[i];
    head[REQUEST_HEAD_SIZE] = size;
    return head;
  }

  /** Those of calls that are never completed are left to the garbage collector. */
  release(head: Uint8Array): void {
    if (this.#free.length < REQUEST_HEADS_MAX) this.#free.push(head);
  }
}

/** What a request reads or writes, or the first of it. */
export interface NamedKeys {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** The keys that the beginning of a request names; undefined where it does not get that far. */
export function keysIn(path: string, head: Uint8Array): NamedKeys | undefined {
  const schema = SCHEMAS.get(path);
  try {
    return schema && keysOf(new WireReader(head, 0, head[REQUEST_HEAD_SIZE]), schema);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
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
    // A message that continues behind the head may still begin with its keys.
    const found = inner && keysOf(new WireReader(reader.bytes, start, Math.min(start + size, reader.end)), inner);
    if (found !== undefined) return found;
    // A range without its end would look like a single key.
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
