/**
 * etcdserverpb.InternalRaftRequest, the content of a normal log entry (frozen: on disk and between members):
 *
 *     [operation: tag, length, the client's request as it came]  [header(100): tag, length, { ID(1), ... }]
 *
 * The request is copied as received: what the log holds is what the client sent, and it is encoded once.
 */
import { EMPTY_BYTES, equalsRange, utf8 } from "../../base/bytes.ts";
import { assert } from "../../base/assert.ts";
import { proposedBlocks } from "../../base/memory/entry_blocks.ts";
import { rawText } from "../../base/text/raw_text.ts";
import { varintSize, WIRE_BYTES, WireReader, wireTag, WireWriter, writeVarint } from "../../base/varint.ts";
import type { Handles } from "../../base/handles.ts";
import {
  InternalRaftRequestField,
  RaftOperation as DefinedOperation,
  RequestHeaderField,
  RequestHeaderTag,
} from "../../gen/fields/etcdserverpb.ts";

true satisfies Handles<typeof RequestHeaderField, "ID" | "username" | "authRevision">;

/** The number of slots in the cache of decoded requesters, and the largest encoded requester that is cached. */
const REQUESTERS_KNOWN_MAX = 1024;
const REQUESTER_KNOWN_SIZE_MAX = 64;

/** Field numbers of the operations in InternalRaftRequest. */
export const RaftOperation = {
  /** A request of etcd's v2 API (see `v2_request.ts`). etcd 3.6 removed this field. */
  V2: 2,
  ...DefinedOperation,
} as const;

/** The field number of the header. Every other length-delimited field is an operation. */
export const HEADER_FIELD: number = InternalRaftRequestField.header;
const TWO_48 = 2 ** 48;

/**
 * A request id as etcd makes them: 16 bits of the member's id, then 48 bits of time and counter. Two numbers instead of
 * a bigint, since every write carries one.
 */
export interface RequestId {
  /** The low 16 bits of the member id. */
  readonly member: number;
  /** The 48 bits of time and counter. */
  readonly sequence: number;
}

/** The user who requested an operation. */
interface Requester {
  /** The user's name. It is empty unless authentication was enabled when the request was proposed. */
  readonly username: string;
  /** The auth revision at which the user's permissions were checked before the request was proposed. */
  readonly authRevision: number;
}

export interface RaftRequest extends Requester {
  /** A RaftOperation, or another field number that this version does not know; 0 when there is none. */
  operation: number;
  /** The operation's message, a view of the entry. */
  body: Uint8Array;
  member: number;
  sequence: number;
  username: string;
  authRevision: number;
}

/**
 * Encodes one entry. `requester` is the rest of its header (see `encodeRequester`): empty while access control is
 * disabled.
 */
export function encodeRaftRequest(
  operation: number,
  body: Uint8Array,
  id: RequestId,
  requester: Uint8Array = EMPTY_BYTES,
): Uint8Array {
  const operationTag = wireTag(operation, WIRE_BYTES);
  const headerSize = 1 + requestIdSize(id) + requester.length;
  const size = varintSize(operationTag) + varintSize(body.length) + body.length + 2 + varintSize(headerSize) +
    headerSize;
  const bytes = proposedBlocks.take(size);
  let offset = writeVarint(bytes, 0, operationTag);
  offset = writeVarint(bytes, offset, body.length);
  bytes.set(body, offset);
  offset = writeVarint(bytes, offset + body.length, wireTag(HEADER_FIELD, WIRE_BYTES));
  offset = writeVarint(bytes, offset, headerSize);
  bytes[offset++] = RequestHeaderTag.ID;
  offset = writeRequestId(bytes, offset, id);
  if (requester.length > 0) bytes.set(requester, offset);
  assert(offset + requester.length === size, "every byte of an entry is written");
  return bytes;
}

/** Encodes the user fields of an entry's header. The result is empty without authentication. */
export function encodeRequester(requester: Requester): Uint8Array {
  const { username, authRevision } = requester;
  if (username === "" && authRevision === 0) return EMPTY_BYTES;
  let bytes = encodedRequesters.get(requester);
  if (bytes === undefined) {
    const writer = new WireWriter(32);
    writer.bytesField(RequestHeaderField.username, utf8(username));
    writer.integerField(RequestHeaderField.authRevision, authRevision);
    encodedRequesters.set(requester, bytes = writer.finish());
  }
  return bytes;
}

/** Encodings are cached, because one user usually makes many requests. */
const encodedRequesters = new WeakMap<Requester, Uint8Array>();

const entryReader = new WireReader(EMPTY_BYTES);

/** Decodes one entry. Throws WireError if it is neither an InternalRaftRequest nor a bare v2 request. */
export function decodeRaftRequest(bytes: Uint8Array): RaftRequest {
  const reader = entryReader;
  reader.reset(bytes);
  const request: RaftRequest = { operation: 0, body: bytes, member: 0, sequence: 0, username: "", authRevision: 0 };
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    const field = tag >>> 3;
    if (field === HEADER_FIELD) readHeader(reader, request);
    else if (isBareV2Request(request.operation, field)) return { ...request, body: bytes };
    else if ((tag & 7) === WIRE_BYTES) {
      request.operation = field;
      request.body = reader.view();
    } else reader.skip(tag);
  }
  return request;
}

function readHeader(outer: WireReader, request: RaftRequest): void {
  const length = outer.length();
  const end = outer.position + length;
  const bytes = outer.bytes;
  let position = outer.position;
  outer.position = end;
  // Fast path for the form that `encodeRaftRequest` writes: it reads the ID without building a bigint.
  if (position < end && bytes[position] === RequestHeaderTag.ID) {
    position++;
    let low = 0;
    let scale = 1;
    let high = 0;
    for (let shift = 0; position < end && shift < 70; shift += 7) {
      const byte = bytes[position++];
      const bits = byte & 0x7f;
      if (shift < 42) {
        low += bits * scale;
        scale *= 128;
      } else if (shift === 42) {
        low += (bits & 0x3f) * scale;
        high = bits >>> 6;
      } else high |= bits << (shift - 48);
      if (byte < 0x80) break;
    }
    request.sequence = low;
    request.member = high & 0xffff;
  }
  if (position < end) readRequester(bytes, position, end, request);
}

interface DecodedRequester extends Requester {
  readonly bytes: Uint8Array;
}

/** A cache by hash, because one user usually makes many requests, and decoding a name takes nearly a microsecond. */
const decodedRequesters: (DecodedRequester | undefined)[] = [];

function readRequester(bytes: Uint8Array, start: number, end: number, request: RaftRequest): void {
  const isKept = end - start <= REQUESTER_KNOWN_SIZE_MAX;
  let place = 0;
  if (isKept) { for (let i = start; i < end; i++) place = (place * 31 + bytes[i]) % REQUESTERS_KNOWN_MAX; }
  const known = decodedRequesters[place];
  if (known !== undefined && equalsRange(known.bytes, bytes, start, end)) {
    request.username = known.username;
    request.authRevision = known.authRevision;
    return;
  }
  const reader = new WireReader(bytes, start, end);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag === RequestHeaderTag.username) request.username = rawText(reader.view());
    else if (tag === RequestHeaderTag.authRevision) request.authRevision = reader.uint64();
    else reader.skip(tag);
  }
  if (!isKept) return;
  const { username, authRevision } = request;
  decodedRequesters[place] = { username, authRevision, bytes: bytes.slice(start, end) };
}

/**
 * Up to 3.5, etcd writes a v2 request into an entry without an InternalRaftRequest around it. Its method (field 2) is
 * always followed by its path (field 3), which is unambiguous because no entry has two operations.
 */
function isBareV2Request(operation: number, field: number): boolean {
  return operation === RaftOperation.V2 && field === RaftOperation.RANGE;
}

function requestIdSize(id: RequestId): number {
  // The ID is one varint. The 48-bit sequence takes at most 7 bytes, and with the member's 16 bits above it, up to 10.
  if (id.member === 0) return varintSize(id.sequence);
  let high = id.member * 64 + Math.floor(id.sequence / (TWO_48 / 64));
  let size = 6;
  do {
    high = Math.floor(high / 128);
    size++;
  } while (high > 0);
  return size;
}

function writeRequestId(target: Uint8Array, offset: number, id: RequestId): number {
  if (id.member === 0) return writeVarint(target, offset, id.sequence);
  // Write the 64-bit varint without a bigint. The sequence's low 42 bits fill six bytes. Its top 6 bits, with the
  // member's 16 bits above them, follow as an ordinary varint.
  const boundary = TWO_48 / 64;
  const top = Math.floor(id.sequence / boundary);
  let low = id.sequence - top * boundary;
  for (let i = 0; i < 6; i++) {
    const quotient = Math.floor(low / 128);
    target[offset++] = (low - quotient * 128) | 0x80;
    low = quotient;
  }
  return writeVarint(target, offset, id.member * 64 + top);
}
