/**
 * Keep-alives through the proxy. One renewal of a lease is under way at a time, and those that arrive meanwhile share the next.
 * They cannot share the one under way: a client counts the TTL from when it sent its keep-alive. So a stream that repeats its
 * renewal, as Go's client does every 500 ms, causes one further renewal, and a backlog does not feed itself.
 */

import { decodeStreamed } from "../../../api/mod.ts";
import { PROXY_RENEWAL_COST } from "./limits.ts";
import { EtcdError } from "../../../client/mod.ts";
import { Lease } from "../../../client/messages/mod.ts";
import type { HttpField } from "../../../io/net.ts";
import { type Method, ownError, type StreamCall } from "../../../transport/rpc/call/mod.ts";
import { headersKey, passedHeaders, refusalOf } from "./passed_on.ts";
import type { Upstream } from "./upstream.ts";

const NO_ROOM = ownError("TOO_MANY_KEEP_ALIVES");

type Listener = (outcome: Uint8Array | EtcdError) => void;

export class KeepAlives {
  readonly #upstream: Upstream;
  /** By lease and asker: those who wait for the renewal after the one that is under way. */
  readonly #waiting = new Map<string, Listener[]>();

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
        if (outcome instanceof EtcdError) {
          const { code, message, details } = refusalOf(outcome);
          return call.fail(code, message, details);
        }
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

  /** Not given up with the client that has asked first: others wait for the same response. */
  #renew(id: bigint, asker: string, headers: readonly HttpField[], listener: Listener): void {
    const key = `${id} ${asker}`;
    const waiting = this.#waiting.get(key);
    if (waiting !== undefined) return void waiting.push(listener);
    const send = (listeners: readonly Listener[]): void => {
      const next: Listener[] = [];
      this.#waiting.set(key, next);
      this.#upstream.call({
        path: Lease.keepAlive.path,
        request: Lease.keepAlive.request.encode({ ID: id }),
        headers,
        onDone: (outcome) => {
          if (next.length > 0) send(next);
          else this.#waiting.delete(key);
          for (const each of listeners) each(outcome);
        },
      });
    };
    send([listener]);
  }
}
