/**
 * Keep-alives through the proxy. One renewal of a lease is under way at a time, and keep-alives that arrive meanwhile
 * share the next renewal. They cannot share the one under way: a client counts the TTL from when it sent its
 * keep-alive. So a stream that repeats its keep-alive, as Go's client does every 500 ms, causes one further renewal,
 * and repeated keep-alives do not make a backlog grow.
 */

import { decodeStreamed, fail } from "../../../api/mod.ts";
import { PROXY_RENEWAL_COST } from "./limits.ts";
import { EtcdError } from "../../../client/mod.ts";
import { Lease } from "../../../client/messages/mod.ts";
import type { HttpField } from "../../../io/net.ts";
import { type Method, ownError, type StreamCall } from "../../../transport/rpc/call/mod.ts";
import { asRpcError, headersKey, passedHeaders } from "./passed_on.ts";
import type { Upstream } from "./upstream.ts";

const NO_ROOM = ownError("TOO_MANY_KEEP_ALIVES");

/**
 * The maximum number of renewals in flight. An etcd follower needs a connection to its leader for each, so without a
 * limit every delay causes TLS handshakes, and they cause more delay. With 100 ms for each, this still allows 2,500 a
 * second.
 */
export const PROXY_RENEWALS_MAX = 256;

type Listener = (outcome: Uint8Array | EtcdError) => void;

interface Renewal {
  readonly id: bigint;
  readonly headers: readonly HttpField[];
  readonly listeners: Listener[];
}

export class KeepAlives {
  readonly #upstream: Upstream;
  /** The queued renewals, oldest first, and those in flight. Both are keyed by lease ID and the caller's headers. */
  readonly #queued = new Map<string, Renewal>();
  readonly #sent = new Set<string>();

  constructor(upstream: Upstream) {
    this.#upstream = upstream;
  }

  get method(): Method {
    return { kind: "bidi_streaming", path: Lease.keepAlive.path, handle: (call) => this.#serve(call) };
  }

  #serve(call: StreamCall): void {
    const headers = passedHeaders(call);
    const asker = headersKey(headers);
    const cost = PROXY_RENEWAL_COST + asker.length;
    let unansweredCount = 0;
    let isLast = false;
    call.onMessage((bytes) => {
      const { ID: id } = decodeStreamed((message) => Lease.keepAlive.request.decode(message), bytes);
      if (!call.budget.tryReserve(cost)) throw NO_ROOM;
      unansweredCount++;
      this.#renew(id, asker, headers, (outcome) => {
        unansweredCount--;
        call.budget.release(cost);
        if (outcome instanceof EtcdError) return fail(call, asRpcError(outcome));
        // Further renewals wait until the client has read the responses.
        if (!call.send(outcome)) call.pause();
        if (isLast && unansweredCount === 0) call.end();
      });
    });
    call.onDrain(() => call.resume());
    call.onHalfClose(() => {
      isLast = true;
      if (unansweredCount === 0) call.end();
    });
  }

  /** Queues a renewal. It is not cancelled with the first client's call, because others may share its response. */
  #renew(id: bigint, asker: string, headers: readonly HttpField[], listener: Listener): void {
    const key = `${id} ${asker}`;
    const queued = this.#queued.get(key);
    if (queued !== undefined) return void queued.listeners.push(listener);
    this.#queued.set(key, { id, headers, listeners: [listener] });
    this.#sendQueued();
  }

  #sendQueued(): void {
    for (const [key, { id, headers, listeners }] of this.#queued) {
      if (this.#sent.size >= PROXY_RENEWALS_MAX) return;
      if (this.#sent.has(key)) continue;
      this.#queued.delete(key);
      this.#sent.add(key);
      this.#upstream.call({
        path: Lease.keepAlive.path,
        request: Lease.keepAlive.request.encode({ ID: id }),
        headers,
        onDone: (outcome) => {
          this.#sent.delete(key);
          this.#sendQueued();
          for (const each of listeners) each(outcome);
        },
      });
    }
  }
}
