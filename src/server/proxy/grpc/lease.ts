/** Keep-alives through the proxy. Each renewal is a call of its own, so a silent member holds up no others. */

import { decodeStreamed } from "../../../api/mod.ts";
import { PROXY_RENEWAL_COST } from "./limits.ts";
import { EtcdError } from "../../../client/mod.ts";
import { Lease } from "../../../client/messages/mod.ts";
import { type Method, ownError, type StreamCall } from "../../../transport/rpc/call/mod.ts";
import { headersKey, passedHeaders, refusalOf } from "./passed_on.ts";
import type { Upstream } from "./upstream.ts";

const NO_ROOM = ownError("TOO_MANY_KEEP_ALIVES");

/** A member that has not responded by then may be silent, and its connection would fail only after the lease has expired. */
const RENEWAL_OVERDUE_MS = 1000;

export class KeepAlives {
  readonly #upstream: Upstream;

  constructor(upstream: Upstream) {
    this.#upstream = upstream;
  }

  get method(): Method {
    return { kind: "bidi_streaming", path: Lease.keepAlive.path, handle: (call) => this.#serve(call) };
  }

  #serve(call: StreamCall): void {
    const headers = passedHeaders(call);
    const cost = PROXY_RENEWAL_COST + headersKey(headers).length;
    let waiting = 0, isLast = false;
    call.onMessage((bytes) => {
      const { ID: id } = decodeStreamed((message) => Lease.keepAlive.request.decode(message), bytes);
      if (!call.budget.tryReserve(cost)) throw NO_ROOM;
      waiting++;
      const onDone = (outcome: Uint8Array | EtcdError): void => {
        waiting--;
        call.budget.release(cost);
        if (outcome instanceof EtcdError) {
          const { code, message, details } = refusalOf(outcome);
          return call.fail(code, message, details);
        }
        // Further renewals wait until the client has read the responses.
        if (!call.send(outcome)) call.pause();
        if (isLast && waiting === 0) call.end();
      };
      const request = Lease.keepAlive.request.encode({ ID: id });
      this.#upstream.call({ path: Lease.keepAlive.path, request, headers, overdueMs: RENEWAL_OVERDUE_MS, onDone });
    });
    call.onDrain(() => call.resume());
    call.onHalfClose(() => {
      isLast = true;
      if (waiting === 0) call.end();
    });
  }
}
