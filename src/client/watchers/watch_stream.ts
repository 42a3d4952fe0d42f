/** The two kinds of watch stream: etcd's bidirectional gRPC stream, and Keelson's server stream over Connect. */

import { MARKS_METADATA, MARKS_TAG } from "../../base/history/marks.ts";
import { WireError } from "../../base/varint.ts";
import { EtcdError } from "../error.ts";
import { ETCDSERVERPB_WATCH_WATCH, KEELSON_V1_WATCH_WATCH } from "../messages/gen/paths/mod.ts";
import {
  type Init,
  KeelsonWatchRequest,
  KeelsonWatchResponse,
  type WatchChangeRequest,
  type WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from "../messages/mod.ts";
import { type CallListener, type Headers, randomId, type Transport, type TransportCall } from "../transport.ts";
import { isAtWatcherLimit, type Watcher, type WatcherOwner } from "./watcher.ts";
import { WatchRoutes } from "./watch_routes.ts";

/** A Connect stream counts as lost after this much silence. The server sends a heartbeat at least every 15 s. */
const CLIENT_SILENCE_MS = 20_000;
/** Milliseconds after which a frequent heartbeat, due every 2 s, is overdue. */
const HEARTBEAT_OVERDUE_MS = 3000;
/** Milliseconds that a server gets to notice a canceled stream, and to stop counting its watchers. */
const RELEASE_MS = 200;

/** These keep a `Change` request within 64 KiB. A create takes less than CREATE_SIZE bytes in addition to its keys. */
const CHANGE_CANCELS_MAX = 2048;
const CHANGE_CREATES_SIZE = 48 * 1024;
const CREATE_SIZE = 48;

export interface WatchStream extends WatcherOwner {
  /** Requests a progress notification for all watchers. */
  requestProgress(): void;
  cancel(): void;
}

export interface WatchStreamListener {
  /** How long the stream waits for a silent member while another one serves, in milliseconds. */
  patienceMs(): number;
  /** Asks for frequent heartbeats, by which a member says that it can serve. */
  readonly expectsHeartbeats: boolean;
  /** The server has sent something. */
  onAlive(): void;
  /** Calls `Change`, and retries through outages and rate limits. Rejects with any other EtcdError. */
  change(request: Init<WatchChangeRequest>, signal: AbortSignal, onAttempt: () => void): Promise<unknown>;
  /** Called with watchers that this stream cannot take. They, and all later watchers, need another stream. */
  onRejected(watchers: readonly (Watcher | undefined)[]): void;
  /** Called last, when the stream is lost or refused. */
  onEnd(error: EtcdError): void;
}

export function openWatchStream(transport: Transport, headers: Headers, listener: WatchStreamListener): WatchStream {
  return transport.isBidirectional
    ? new EtcdWatchStream(transport, headers, listener)
    : new ConnectWatchStream(transport, headers, listener);
}

const ENDED = new EtcdError("UNAVAILABLE", "the server ended the watch stream");

/** Converts an error in handling a response to the EtcdError that ends the stream. Unexpected errors are rethrown. */
function failureOf(error: unknown): EtcdError {
  if (error instanceof EtcdError) return error;
  if (!(error instanceof WireError)) throw error;
  return new EtcdError("INTERNAL", `the server sent a malformed response: ${error.message}`, { cause: error });
}

class EtcdWatchStream implements WatchStream, CallListener {
  silenceMsMax: number | undefined;
  readonly #call: TransportCall;
  readonly #listener: WatchStreamListener;
  readonly #routes = new WatchRoutes((watcher) => this.#listener.onRejected([watcher]), true);
  /** Watchers whose create request has not been sent yet. */
  readonly #waiting = new Set<Watcher>();
  #lastId = 0n;
  /**
   * Whether create requests can be pipelined. Members use the requested watch ID and respond in order. etcd's
   * grpc-proxy assigns its own IDs from 0 and responds in any order, so there each create must wait for the previous
   * one.
   */
  #isOrdered = false;

  constructor(transport: Transport, headers: Headers, listener: WatchStreamListener) {
    this.#listener = listener;
    this.#call = transport.open(ETCDSERVERPB_WATCH_WATCH, [...headers, ["keelson-heartbeats", "true"], [
      MARKS_METADATA,
      "true",
    ]], this);
  }

  get patienceMs(): number {
    return this.#listener.patienceMs();
  }

  follow(watcher: Watcher): void {
    this.#waiting.add(watcher);
    this.#ask();
  }

  #ask(): void {
    for (const watcher of this.#waiting) {
      if (this.#routes.isWaiting && !this.#isOrdered) return;
      this.#waiting.delete(watcher);
      this.#routes.ask(watcher);
      const place = { start_revision: watcher.next, watch_id: ++this.#lastId };
      this.#send({ create_request: { ...watcher.create, ...place } });
    }
  }

  leave(watcher: Watcher): void {
    this.#waiting.delete(watcher);
    this.#forget(this.#routes.remove(watcher));
  }

  #forget(id: bigint | undefined): void {
    if (id !== undefined) this.#send({ cancel_request: { watch_id: id } });
  }

  requestProgress(): void {
    this.#send({ progress_request: {} });
  }

  #send(request: Init<WatchRequest>): void {
    this.#call.send(WatchRequest.encode(request));
  }

  onMessage(message: Uint8Array): void {
    // An empty message is a heartbeat. Heartbeats are expected only after the first one, because etcd sends none.
    if (message.length === 0) return void (this.silenceMsMax = HEARTBEAT_OVERDUE_MS);
    try {
      if (message[0] === MARKS_TAG) return void (this.#routes.marks = KeelsonWatchResponse.decode(message).marks!);
      const response = WatchResponse.decode(message);
      if (response.created && this.#lastId === 1n) this.#isOrdered = response.watch_id === 1n;
      this.#forget(this.#routes.receive(response, message.length));
      this.#ask();
    } catch (error) {
      this.cancel();
      this.#listener.onEnd(failureOf(error));
      return;
    }
    this.#listener.onAlive();
  }

  onEnd(error: EtcdError | undefined): void {
    this.#listener.onEnd(error ?? ENDED);
  }

  cancel(): void {
    this.#call.cancel();
  }
}

/**
 * A stream of keelson.v1. `fetch` sends nothing after the first response, so further requests travel as calls of
 * `Change`, one at a time. If the server cannot change the stream, it is reopened, and each watcher continues from
 * where it is.
 */
class ConnectWatchStream implements WatchStream, CallListener {
  silenceMsMax: number | undefined;
  readonly #open: () => TransportCall;
  readonly #listener: WatchStreamListener;
  readonly #watchers = new Set<Watcher>();
  /** The creations and cancellations that have not been sent to the server yet. */
  readonly #waiting = new Set<Watcher>();
  #cancels: bigint[] = [];
  #call: TransportCall | undefined;
  #routes = this.#newRoutes();
  #lastId = 0n;
  /** Identifies the stream in `Change` requests. `member_id` is missing unless the server has offered `Change`. */
  #address: { stream_id: Uint8Array; sequence: bigint; member_id?: bigint } | undefined;
  /** The call of `Change` that is under way, and when its last attempt began. */
  #change: { readonly ended: AbortController; sentMs: number } | undefined;
  /**
   * True during the retry after a watcher was refused at a watcher limit. The server may still have been counting the
   * watchers of a canceled stream.
   */
  #isRetrying = false;
  #heardMs = 0;
  /** The timer that opens the stream or, once it is open, detects silence. */
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(transport: Transport, headers: Headers, listener: WatchStreamListener) {
    this.#open = () => transport.open(KEELSON_V1_WATCH_WATCH, headers, this);
    this.#listener = listener;
    this.#reopenAfter(0);
  }

  get patienceMs(): number {
    return this.#listener.patienceMs();
  }

  follow(watcher: Watcher): void {
    this.#watchers.add(watcher);
    this.#waiting.add(watcher);
    this.#update();
  }

  leave(watcher: Watcher): void {
    this.#watchers.delete(watcher);
    this.#waiting.delete(watcher);
    this.#forget(this.#routes.remove(watcher));
    this.#update();
  }

  #forget(id: bigint | undefined): void {
    if (id !== undefined) this.#cancels.push(id);
  }

  #newRoutes(): WatchRoutes {
    return new WatchRoutes((watcher) => this.#listener.onRejected([watcher]), false);
  }

  #update(): void {
    if (this.#call === undefined || this.#routes.isWaiting || this.#change !== undefined) return;
    if (this.#waiting.size + this.#cancels.length === 0) return;
    if (this.#address!.member_id === undefined) this.#reopenAfter(0);
    else void this.#sendChange();
  }

  /** Builds create requests for the waiting watchers, up to about `sizeMax` bytes. */
  #ask(sizeMax: number): Init<WatchCreateRequest>[] {
    const creates = [];
    for (const watcher of this.#waiting) {
      const { create, next } = watcher;
      sizeMax -= CREATE_SIZE + (create.key?.length ?? 0) + (create.range_end?.length ?? 0);
      if (sizeMax < 0 && creates.length > 0) break;
      this.#waiting.delete(watcher);
      this.#routes.ask(watcher);
      creates.push({ ...create, start_revision: next, watch_id: ++this.#lastId });
    }
    return creates;
  }

  async #sendChange(): Promise<void> {
    const change = this.#change = { ended: new AbortController(), sentMs: Infinity };
    const { signal } = change.ended;
    const cancels = this.#cancels.splice(0, CHANGE_CANCELS_MAX);
    // Send no creates until all cancellations are sent, since those may bring the client below its watcher limit.
    const creates = this.#cancels.length > 0 ? [] : this.#ask(CHANGE_CREATES_SIZE);
    this.#address!.sequence++;
    try {
      const request = { ...this.#address, cancels, creates };
      await this.#listener.change(request, signal, () => change.sentMs = performance.now());
    } catch (error) {
      if (signal.aborted) return;
      const { status } = error as EtcdError;
      if (status === "NOT_FOUND" || status === "UNIMPLEMENTED") return this.#reopenAfter(0);
      // An error such as an unrenewable token must not end the running watchers, so only the new ones are rejected.
      if (creates.length > 0) this.#listener.onRejected([...this.#routes.giveUp(), ...this.#waiting]);
    }
    if (signal.aborted) return;
    this.#change = undefined;
    this.#update();
  }

  #reopenAfter(delayMs: number): void {
    this.cancel();
    this.#timer = setTimeout(() => {
      this.#routes = this.#newRoutes();
      this.#cancels = [];
      this.silenceMsMax = undefined;
      // Restart the IDs, because the server encodes an event only once for all clients that use the same watch ID.
      this.#lastId = 0n;
      for (const watcher of this.#watchers) this.#waiting.add(watcher);
      const { stream_id } = this.#address = { stream_id: randomId(), sequence: 0n };
      this.#heardMs = performance.now();
      this.#expectLife();
      this.#call = this.#open();
      const frequent_heartbeats = this.#listener.expectsHeartbeats || undefined;
      this.#call.send(KeelsonWatchRequest.encode({ creates: this.#ask(Infinity), stream_id, frequent_heartbeats }));
      this.#call.end();
    }, delayMs);
  }

  #expectLife(): void {
    const leftMs = Math.min(this.#heardMs, this.#change?.sentMs ?? Infinity) + CLIENT_SILENCE_MS - performance.now();
    if (leftMs > 0) this.#timer = setTimeout(() => this.#expectLife(), leftMs);
    else this.onEnd(new EtcdError("UNAVAILABLE", "the server stopped sending heartbeats"));
  }

  onProgress(): void {
    this.#heardMs = performance.now();
  }

  onMessage(message: Uint8Array): void {
    const address = this.#address!;
    this.#heardMs = performance.now();
    try {
      const { response, heartbeat, member_id, frequent_heartbeats, marks } = KeelsonWatchResponse.decode(message);
      if (marks !== undefined) this.#routes.marks = marks;
      if (frequent_heartbeats) this.silenceMsMax = HEARTBEAT_OVERDUE_MS;
      // This message arrives before any watcher is accepted, so it does not count as `onAlive`.
      if (member_id !== undefined) return void (address.member_id = member_id);
      const mayRetry = response?.canceled && address.sequence === 0n && !this.#isRetrying;
      if (mayRetry && isAtWatcherLimit(response)) {
        this.#isRetrying = true;
        return this.#reopenAfter(RELEASE_MS);
      }
      if (response !== undefined) this.#forget(this.#routes.receive(response, message.length));
      if (heartbeat !== undefined && heartbeat.revision > 0n) this.#routes.progress(heartbeat.revision);
    } catch (error) {
      return this.onEnd(failureOf(error));
    }
    this.#isRetrying &&= this.#routes.isWaiting;
    this.#update();
    this.#listener.onAlive();
  }

  onEnd(error: EtcdError | undefined): void {
    this.cancel();
    this.#listener.onEnd(error ?? ENDED);
  }

  /** Does nothing, because the server's heartbeats already report progress. */
  requestProgress(): void {}

  cancel(): void {
    clearTimeout(this.#timer);
    this.#call?.cancel();
    this.#change?.ended.abort();
    this.#call = this.#change = undefined;
  }
}
