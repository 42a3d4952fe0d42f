/**
 * The payloads of the index file (storage/index_file.ts): the database's revisions in order, large ones as stubs.
 *
 *   payload  row | row | ...
 *   row      varint main revision, minus that of the row before in this payload | varint sub revision | u8 kind | ...
 *              0 put, 1 tombstone   varint size | the KeyValue
 *              2 stub               varint size | the stub with its frame (mvcc/stub.ts) | varint position in the database
 *
 * Small values are copied here because a start needs them in memory, and in the database they lie between the large ones.
 */

import { WireError, WireReader, writeVarint } from "../../base/varint.ts";
import type { RevisionCursor, Store } from "../../mvcc/mod.ts";

/** Changes with this layout, with that of a stub, and with the size from which a value is large. */
export const INDEX_FORMAT = 1;

/** Bytes of one payload, about a millisecond of work. A larger row has one of its own. */
const INDEX_PAYLOAD_SIZE = 128 * 1024;
/** Bytes of a row besides its KeyValue or stub, at most. */
const ROW_OVERHEAD_MAX = 8 + 5 + 1 + 5 + 8;

const Kind = { PUT: 0, TOMBSTONE: 1, STUB: 2 } as const;

/** Encodes the rows of a cursor. The store's newest shelf has all of them, and the caller pins them. */
export class IndexRowEncoder {
  readonly #store: Store;
  readonly #cursor: RevisionCursor;
  #bytes = new Uint8Array(0);
  #isDone = false;

  constructor(store: Store, cursor: RevisionCursor) {
    this.#store = store;
    this.#cursor = cursor;
  }

  /** The next payload, valid until the next call; undefined after the last. */
  next(): Uint8Array | undefined {
    const store = this.#store;
    const cursor = this.#cursor;
    const places = store.places!;
    let at = 0;
    let lastMain = 0;
    while (at < INDEX_PAYLOAD_SIZE && !this.#isDone) {
      this.#isDone = !cursor.next();
      if (this.#isDone) break;
      const { row } = cursor;
      const place = cursor.needsPlace ? places.indexOf(row) : -1;
      const size = place >= 0 ? store.stubSize(row) : cursor.valueSize;
      const bytes = this.#reserve(at, ROW_OVERHEAD_MAX + size);
      const main = store.rowMain(row);
      at = writeVarint(bytes, writeVarint(bytes, at, main - lastMain), store.rowSub(row));
      lastMain = main;
      bytes[at] = place >= 0 ? Kind.STUB : store.isTombstone(row) ? Kind.TOMBSTONE : Kind.PUT;
      at = writeVarint(bytes, at + 1, size);
      if (place >= 0) {
        at = store.copyStub(row, places.checksumAt(place), bytes, at);
        at = writeVarint(bytes, at, places.positionAt(place));
      } else {
        cursor.copyValue(bytes, at, 0, size);
        at += size;
      }
    }
    return at === 0 ? undefined : this.#bytes.subarray(0, at);
  }

  #reserve(at: number, size: number): Uint8Array {
    if (at + size <= this.#bytes.length) return this.#bytes;
    const grown = new Uint8Array(2 * (at + size));
    grown.set(this.#bytes.subarray(0, at));
    return this.#bytes = grown;
  }
}

/** Appends the rows of payloads to a store whose newest shelf is the database that they describe. */
export class IndexRowDecoder {
  /** The last row restored. */
  main = 0;
  sub = 0;
  isTombstone = false;
  rowCount = 0;
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Throws WireError for what no encoder writes. The rows before it are restored. */
  restore(payload: Uint8Array): void {
    const store = this.#store;
    const reader = new WireReader(payload, 0, payload.length);
    for (let main = 0; reader.position < payload.length; this.rowCount++) {
      main += reader.uint64();
      const sub = reader.uint64();
      const kind = reader.uint64();
      const size = reader.uint64();
      const start = reader.position;
      const isInOrder = main > this.main || (main === this.main && sub >= this.sub);
      if (!isInOrder || kind > Kind.STUB || size > payload.length - start) throw new WireError("a row is malformed");
      reader.position += size;
      if (kind === Kind.STUB) store.restoreStub(main, sub, payload, start, size, reader.uint64());
      else store.restoreRow(main, sub, kind === Kind.TOMBSTONE, payload, start, size);
      this.main = main;
      this.sub = sub;
      this.isTombstone = kind === Kind.TOMBSTONE;
    }
  }
}
