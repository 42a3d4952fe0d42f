/**
 * etcdserverpb.InternalRaftRequest, the content of a normal log entry (frozen: on disk and between members):
 *
 *     [operation: tag, length, the client's request as it came]  [header(100): tag, length, { ID(1), ... }]
 *
 * The request is copied as received: what the log holds is what the client sent, and it is encoded once.
 */
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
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

/** Bytes of the blocks that small entries of the log are cut out of; one above a sixteenth gets an array of its own. */
const ENTRY_BLOCK_SIZE = 256 * 1024;
/** Users whose name in an entry of the log is decoded once, and the largest such name with what stands beside it, in bytes. */
const REQUESTERS_KNOWN_MAX = 1024;
const REQUESTER_KNOWN_SIZE_MAX = 64;

/** Field numbers of the operations in InternalRaftRequest. */
export const RaftOperation = {
  /** A request of the API before this one: see `v2_request.ts`. The field is gone since etcd 3.6. */
  V2: 2,
  ...DefinedOperation,
} as const;

/** Every other field with content is an operation. */
export const HEADER_FIELD: number = InternalRaftRequestField.header;
const TWO_48 = 2 ** 48;

/**
 * A request id as etcd makes them: 16 bits of the member's id, then 48 bits of time and counter. Two numbers instead of a
 * bigint, since every write carries one.
 */
export interface RequestId {
  /** The low 16 bits of the member id. */
  readonly member: number;
  /** 48 bits. */
  readonly sequence: number;
}

/** Who asks for an operation. */
interface Requester {
  /** Empty unless access control was enabled. */
  readonly username: string;
  /** The auth revision at which the user's permissions were looked at before it was proposed. */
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

/** Encodes one entry. `requester` is the rest of its header (see `encodeRequester`): empty while access control is disabled. */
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
  const bytes = takeBytes(size);
  let offset = writeVarint(bytes, 0, operationTag);
  offset = writeVarint(bytes, offset, body.length);
  bytes.set(body, offset);
  offset = writeVarint(bytes, offset + body.length, wireTag(HEADER_FIELD, WIRE_BYTES));
  offset = writeVarint(bytes, offset, headerSize);
  bytes[offset++] = RequestHeaderTag.ID;
  offset = writeRequestId(bytes, offset, id);
  if (requester.length > 0) bytes.set(requester, offset);
  return bytes;
}

/** Who asks for an operation, as its entry names them; empty without authentication. */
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

/** The same user usually asks many times. */
const encodedRequesters = new WeakMap<Requester, Uint8Array>();

/**
 * The block that small entries are cut out of. Arrays of their own took a fifth of the time of a put; the log drops entries in
 * the order in which they came, so that a block does not outlive most of its entries for long.
 */
let block = EMPTY_BYTES;
let blockUsed = 0;

function takeBytes(size: number): Uint8Array {
  if (size > ENTRY_BLOCK_SIZE / 16) return new Uint8Array(size);
  if (blockUsed + size > block.length) {
    block = new Uint8Array(ENTRY_BLOCK_SIZE);
    blockUsed = 0;
  }
  blockUsed += size;
  return block.subarray(blockUsed - size, blockUsed);
}

/** Decodes one entry. Throws WireError when it is not an InternalRaftRequest, nor what was one before there were any. */
export function decodeRaftRequest(bytes: Uint8Array): RaftRequest {
  const reader = new WireReader(bytes);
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
  // The common form, exactly as written above, without building a bigint.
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

/** The same user usually asks again, and to decode a name takes a good part of a microsecond. */
const decodedRequesters: (DecodedRequester | undefined)[] = [];

function readRequester(bytes: Uint8Array, start: number, end: number, request: RaftRequest): void {
  const isKept = end - start <= REQUESTER_KNOWN_SIZE_MAX;
  let place = 0;
  if (isKept) { for (let i = start; i < end; i++) place = (place * 31 + bytes[i]) % REQUESTERS_KNOWN_MAX; }
  const known = decodedRequesters[place];
  if (known !== undefined && isAt(known.bytes, bytes, start, end)) {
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

function isAt(sought: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
  if (sought.length !== end - start) return false;
  for (let i = 0; i < sought.length; i++) if (sought[i] !== bytes[start + i]) return false;
  return true;
}

/**
 * Until 3.5 etcd puts a v2 request into an entry of its own, without anything around it. Its method (2) is always followed
 * by its path (3), and no entry has two operations.
 */
function isBareV2Request(operation: number, field: number): boolean {
  return operation === RaftOperation.V2 && field === RaftOperation.RANGE;
}

function requestIdSize(id: RequestId): number {
  // 48 bits take at most 7 bytes; with the member's 16 bits on top, up to 10.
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
  // Six groups of seven bits from the sequence; then its top six bits with the member's sixteen above them.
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
