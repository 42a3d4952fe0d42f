/** An MVCC store with its watch hub, and clients that record what they receive. */

import { Buffer } from "node:buffer";
import { fromBinary } from "@bufbuild/protobuf";
import { EMPTY_BYTES, latin1, utf8 } from "../../../src/base/bytes.ts";
import { WireWriter } from "../../../src/base/varint.ts";
import { type WatchResponse, WatchResponseSchema } from "../../../src/gen/etcdserverpb/watch_pb.ts";
import { type Event, Event_EventType } from "../../../src/gen/mvccpb/kv_pb.ts";
import { type CompactionJob, mainOfKey, Store, subOfKey, TOMBSTONE_KEY_SIZE } from "../../../src/state/mvcc/mod.ts";
import { type WatchBody, type WatchCreateRequest, WatchHub, WatchStream } from "../../../src/state/watch/mod.ts";
import { newWatchCreateRequest } from "../../../src/gen/codecs/etcdserverpb.ts";

const TERM = 3n;
/** Bodies of large messages are read in portions of this size. */
const READ_SIZE = 1000;

export function header(revision: number): Uint8Array {
  const content = new WireWriter();
  content.integer64Field(1, 0xcdf818194e3a8c32n);
  content.integer64Field(2, 0x8e9e05c52164694dn);
  content.integerField(3, revision);
  content.integer64Field(4, TERM);
  const writer = new WireWriter();
  writer.messageField(1, content.finish());
  return writer.finish();
}

export type Write = { readonly put: string; readonly value?: string } | {
  readonly delete: string;
  readonly end?: string;
};

/** Far more than any test needs. */
const STEPS_MAX = 10_000;

type ClientOptions = {
  responseSizeMax?: number;
  progressIntervalMs?: number;
  now?: number;
  isGuest?: boolean;
  tracksResumption?: boolean;
  tracksStarts?: boolean;
};

export class World {
  store = new Store();
  readonly hub = new WatchHub(this.store);
  /** The work that may be done for a revision in the turn in which it is committed. */
  publishBudget: () => number = () => 4096;

  #compaction: CompactionJob | undefined;

  /** Applies the writes in one transaction, and returns its revision. */
  write(...writes: Write[]): number {
    const transaction = this.store.beginWrite();
    for (const write of writes) {
      if ("put" in write) transaction.put(utf8(write.put), utf8(write.value ?? "v"), 0n);
      else transaction.deleteRange(utf8(write.delete), utf8(write.end ?? "")).step(Infinity);
    }
    const { firstRow, endRow } = transaction;
    if (transaction.commit()) this.hub.publish(firstRow, endRow, this.publishBudget());
    this.flush();
    return this.store.revision;
  }

  put(key: string, value?: string): number {
    return this.write({ put: key, value });
  }

  delete(key: string, end?: string): number {
    return this.write({ delete: key, end });
  }

  /** Compacts, and removes what is no longer readable; the hub may ask to wait with that. */
  compact(revision: number): void {
    const job = this.store.compact(revision);
    if (typeof job === "string") throw new Error(job);
    this.#compaction = job;
    this.removeCompacted();
  }

  removeCompacted(): void {
    while (this.#compaction?.step(1e6) === "running");
  }

  /** Replaces the store by one with the same revisions, as a snapshot does. */
  restore(): void {
    const { store } = this;
    const copy = new Store();
    const cursor = store.openRevisions(0, store.endRow, store.compactRevision);
    const key = new Uint8Array(TOMBSTONE_KEY_SIZE);
    while (cursor.next()) {
      const value = new Uint8Array(cursor.valueSize);
      cursor.copyKey(key, 0);
      cursor.copyValue(value, 0, 0, value.length);
      copy.restoreRow(mainOfKey(key, 0), subOfKey(key, 0), cursor.keySize === TOMBSTONE_KEY_SIZE, value);
    }
    copy.finishRestore(store.revision, store.compactRevision);
    this.store = copy;
    this.#compaction = undefined;
    this.hub.restore(copy);
  }

  /** Lets every watcher catch up as far as it can. */
  settle(budget = 1e6): void {
    this.removeCompacted();
    this.flush();
    for (let count = 0; this.hub.hasWork; count++) {
      if (count === STEPS_MAX) throw new Error("the hub's work never ends");
      this.hub.step(budget);
      // When the clients read, the outboxes get space for more.
      this.flush();
    }
  }

  /** Lets all clients take what is queued. */
  flush(): void {
    while (this.hub.flush());
  }

  client(options: ClientOptions = {}): Client {
    return new Client(this, options);
  }
}

export class Client {
  readonly stream: WatchStream;
  readonly responses: WatchResponse[] = [];
  readonly messageSizes: number[] = [];
  /** The number of messages that the transport accepts before it signals backpressure. */
  room = Infinity;

  constructor(world: World, options: ClientOptions) {
    this.stream = new WatchStream(world.hub, {
      owner: this,
      isGuest: options.isGuest,
      tracksResumption: options.tracksResumption,
      tracksStarts: options.tracksStarts,
      header,
      responseSizeMax: options.responseSizeMax ?? 2 << 20,
      progressIntervalMs: options.progressIntervalMs ?? 600_000,
      now: options.now ?? 0,
    });
  }

  drain(): void {
    while (this.room > 0) {
      const message = this.stream.next();
      if (message === undefined) return;
      this.room--;
      const bytes = message instanceof Uint8Array ? message : readBody(message);
      this.messageSizes.push(bytes.length);
      this.responses.push(fromBinary(WatchResponseSchema, bytes.slice()));
    }
  }

  /** Takes messages again after it was slow. */
  resume(): void {
    this.room = Infinity;
    this.drain();
  }

  watch(key: string, options: Partial<WatchCreateRequest> & { end?: string; denied?: string } = {}): void {
    const { end, denied, ...fields } = options;
    this.stream.create({
      ...newWatchCreateRequest(utf8(key), end === undefined ? EMPTY_BYTES : utf8(end)),
      ...fields,
    }, denied);
    this.drain();
  }

  cancel(id: bigint | number): void {
    this.stream.cancel(BigInt(id));
    this.drain();
  }

  requestProgress(): void {
    this.stream.requestProgress();
    this.drain();
  }

  /** Returns the responses since the last call, one per line: `id@revision what`. */
  take(): string[] {
    return this.responses.splice(0).map(responseText);
  }
}

/** Reads it twice, in portions of different sizes, which must give the same bytes. */
export function readBody(body: WatchBody): Uint8Array {
  const bytes = readInPortions(body, READ_SIZE);
  body.rewind();
  if (Buffer.compare(bytes, readInPortions(body, 3 * READ_SIZE + 1)) !== 0) throw new Error("a rewound body differs");
  body.close();
  return bytes;
}

function readInPortions(body: WatchBody, portionSize: number): Uint8Array {
  const bytes = new Uint8Array(body.size);
  const part = new Uint8Array(portionSize);
  let at = 0;
  for (let size = body.read(part); size > 0; size = body.read(part)) {
    bytes.set(part.subarray(0, size), at);
    at += size;
  }
  if (at !== bytes.length) throw new Error(`a body of ${bytes.length} bytes ended after ${at}`);
  return bytes;
}

export function responseText(response: WatchResponse): string {
  const parts = [`${response.watchId}@${response.header!.revision}`];
  if (response.created) parts.push("created");
  if (response.canceled) parts.push("canceled");
  if (response.compactRevision !== 0n) parts.push(`compacted at ${response.compactRevision}`);
  if (response.cancelReason !== "") parts.push(`"${response.cancelReason}"`);
  if (response.fragment) parts.push("fragment");
  if (response.events.length > 0) parts.push(response.events.map(eventText).join(", "));
  return parts.join(" ");
}

function eventText(event: Event): string {
  const kv = event.kv!;
  const previous = event.prevKv === undefined
    ? ""
    : ` was ${latin1(event.prevKv.key)}=${latin1(event.prevKv.value)}:${event.prevKv.modRevision}`;
  const value = event.type === Event_EventType.DELETE ? "-" : `=${latin1(kv.value)}`;
  return `${latin1(kv.key)}${value}:${kv.modRevision}${previous}`;
}
