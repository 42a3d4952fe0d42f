/**
 * Parses the parts of a watch response that the proxy needs. Events are passed on in the bytes in which they came: only
 * the watcher's id differs from client to client.
 */

import { concatBytes, utf8Text } from "../../../base/bytes.ts";
import { WIRE_VARINT, WireReader, wireTag, WireWriter, writeVarint64 } from "../../../base/varint.ts";
import { WatchResponseField as Field } from "../../../gen/fields/etcdserverpb.ts";
import { EventField, KeyValueField } from "../../../gen/fields/mvccpb.ts";
import { responseRevision } from "../../../transport/wire/mod.ts";

/** An id takes a tag and at most ten bytes. */
const ID_SIZE_MAX = 11;

export interface WatchMessage {
  /** The id that this proxy has given the watcher; -1: the message is for the whole stream, or refuses a watcher. */
  readonly watchId: number;
  readonly header: Uint8Array;
  /** The revision in the header. */
  readonly revision: number;
  readonly isCreated: boolean;
  readonly isCanceled: boolean;
  readonly cancelReason: string;
  /** The oldest revision that remains, if a compaction has ended the watcher; otherwise 0. */
  readonly compactRevision: number;
  /** Further messages belong to the same response. */
  readonly isFragment: boolean;
  /** The revisions of the first and the last event, or 0 if there are no events. */
  readonly firstRevision: number;
  readonly lastRevision: number;
  /** The encoded response without its watch ID field. */
  readonly body: Uint8Array;
}

/**
 * Parses a response. It removes the ID from `bytes` in place, so the caller must not reuse them. Throws a WireError.
 */
export function readWatchMessage(bytes: Uint8Array): WatchMessage {
  const reader = new WireReader(bytes);
  let watchId = 0;
  let firstRevision = 0;
  let compactRevision = 0;
  let idStart = 0;
  let idEnd = 0;
  let isCreated = false;
  let isCanceled = false;
  let isFragment = false;
  let header: Uint8Array = new Uint8Array(0);
  let cancelReason = "";
  let last: Uint8Array | undefined;
  for (let start = 0, tag = reader.nextTag(); tag !== 0; start = reader.position, tag = reader.nextTag()) {
    switch (tag >>> 3) {
      case Field.header:
        header = reader.copy();
        break;
      case Field.watchId:
        watchId = reader.int64();
        idStart = start;
        idEnd = reader.position;
        break;
      case Field.created:
        isCreated = reader.bool();
        break;
      case Field.canceled:
        isCanceled = reader.bool();
        break;
      case Field.cancelReason:
        cancelReason = utf8Text(reader.view());
        break;
      case Field.compactRevision:
        compactRevision = reader.int64();
        break;
      case Field.fragment:
        isFragment = reader.bool();
        break;
      case Field.events:
        last = reader.view();
        if (firstRevision === 0) firstRevision = modRevision(last);
        break;
      default:
        reader.skip(tag);
    }
  }
  const lastRevision = last === undefined ? 0 : modRevision(last);
  bytes.copyWithin(idStart, idEnd);
  const body = bytes.subarray(0, bytes.length - (idEnd - idStart));
  const revision = responseRevision(body);
  const kind = { isCreated, isCanceled, cancelReason, compactRevision, isFragment };
  return { watchId, header, revision, ...kind, firstRevision, lastRevision, body };
}

/** Returns the response without the events before `revision`. */
export function eventsFrom({ body }: WatchMessage, revision: number): Uint8Array {
  const reader = new WireReader(body);
  const kept: Uint8Array[] = [];
  for (let start = 0, tag = reader.nextTag(); tag !== 0; start = reader.position, tag = reader.nextTag()) {
    const isOld = tag >>> 3 === Field.events && modRevision(reader.view()) < revision;
    if (tag >>> 3 !== Field.events) reader.skip(tag);
    if (!isOld) kept.push(body.subarray(start, reader.position));
  }
  return concatBytes(kept);
}

function modRevision(event: Uint8Array): number {
  const kv = readerAt(EventField.kv, event)?.view();
  return (kv && readerAt(KeyValueField.modRevision, kv)?.int64()) ?? 0;
}

/** A reader at the value of a field; undefined if the field is absent. */
function readerAt(number: number, message: Uint8Array): WireReader | undefined {
  const reader = new WireReader(message);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    if (tag >>> 3 === number) return reader;
    reader.skip(tag);
  }
  return undefined;
}

/** One response for many watchers: each gets it with its own id appended. */
export class SharedResponse {
  readonly body: Uint8Array;
  #addressed: Uint8Array | undefined;

  constructor(body: Uint8Array) {
    this.body = body;
  }

  /** Returns the response with `id`, a result of `idField`, appended. The result is valid until the next call. */
  to(id: Uint8Array): Uint8Array {
    const { length } = this.body;
    if (this.#addressed === undefined) {
      this.#addressed = new Uint8Array(length + ID_SIZE_MAX);
      this.#addressed.set(this.body);
    }
    this.#addressed.set(id, length);
    return this.#addressed.subarray(0, length + id.length);
  }
}

/** A watcher's id as a field of the response. */
export function idField(watchId: bigint): Uint8Array {
  const field = new Uint8Array(ID_SIZE_MAX);
  field[0] = wireTag(Field.watchId, WIRE_VARINT);
  return field.subarray(0, watchId === 0n ? 0 : writeVarint64(field, 1, watchId));
}

/** Prepends an encoded header, unless it is empty, to a response that has none. */
export function withHeader(header: Uint8Array, response: Uint8Array): Uint8Array {
  const writer = new WireWriter(header.length + response.length + 8);
  writer.messageField(Field.header, header);
  writer.raw(response);
  return writer.view();
}
