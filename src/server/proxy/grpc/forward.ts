/** Methods that are passed on as they are. */

import { Reservation } from "../../../transport/admission/mod.ts";
import { PROXY_COPIED_SIZE_MAX } from "./limits.ts";
import { WireError } from "../../../base/varint.ts";
import { EtcdError, type TransportCall } from "../../../client/mod.ts";
import { Code, type Method, RpcError, type StreamCall, type UnaryCall } from "../../../transport/rpc/call/mod.ts";
import { Parts } from "../../../transport/wire/mod.ts";
import { passedHeaders, refusalOf } from "./passed_on.ts";
import type { Upstream } from "./upstream.ts";

/** What a call counts in the share of its client while the cluster responds to it, beside its request. */
const PROXY_CALL_COST = 2 * 1024;

const NO_ROOM = new RpcError(
  Code.RESOURCE_EXHAUSTED,
  "keelson: the proxy's buffer limit is exceeded; retry later, or request less data",
);

/** How messages look on the other side of the proxy. The results may be the messages themselves. */
export interface Translation {
  /** Throws an RpcError for what cannot be asked. */
  request(message: Uint8Array): Uint8Array;
  response(message: Uint8Array): Uint8Array;
}

const AS_IT_IS: Translation = { request: (message) => message, response: (message) => message };

export interface ForwardOptions {
  /** Default: messages stay as they are. */
  readonly translation?: Translation;
  /** As `UpstreamCall.isOld`. */
  isOld?(response: Uint8Array): boolean;
  /** Hears how the call ended, before its client does; with a response, as the client gets it, unless it failed. */
  onOutcome?(response: Uint8Array | undefined): void;
}

/** Passes one call on, and its response back. `request` is kept until then. */
export function forwardCall(
  upstream: Upstream,
  call: UnaryCall,
  request: Uint8Array,
  options: ForwardOptions = {},
): void {
  const { translation = AS_IT_IS } = options;
  const message = translation.request(request);
  const held = new Reservation(call.budget);
  if (!held.tryHold(PROXY_CALL_COST + request.length)) throw NO_ROOM;
  const fail = ({ code, message, details }: RpcError) => {
    held.end();
    call.fail(code, message, details);
  };
  let cancel = () => {};
  let isCancelled = false;
  call.onCancel(() => {
    isCancelled = true;
    cancel();
    held.end();
    // The cluster may have executed it.
    options.onOutcome?.(undefined);
  });
  if (isCancelled) return;
  cancel = upstream.call({
    path: call.path,
    request: message,
    headers: passedHeaders(call),
    admits: (size) => held.tryHold(size),
    isOld: options.isOld,
    onDone(outcome) {
      if (outcome instanceof EtcdError) {
        options.onOutcome?.(undefined);
        return fail(refusalOf(outcome));
      }
      let response: Uint8Array;
      try {
        response = translation.response(outcome);
      } catch (error) {
        options.onOutcome?.(undefined);
        return fail(malformed(error));
      }
      options.onOutcome?.(response);
      reply(call, response, held);
    },
  });
}

function reply(call: UnaryCall, response: Uint8Array, held: Reservation): void {
  if (response.length > PROXY_COPIED_SIZE_MAX) {
    // Counted until the client has taken it.
    call.replyBody(new Parts([response], held));
  } else {
    call.reply(response);
    held.end();
  }
}

/** Responds to a call after several requests to the cluster, one after the other. `respond` rejects with an RpcError. */
export async function respondBy(
  upstream: Upstream,
  call: UnaryCall,
  requestSize: number,
  respond: (ask: Ask) => Promise<Uint8Array>,
): Promise<void> {
  const held = new Reservation(call.budget);
  if (!held.tryHold(PROXY_CALL_COST + requestSize)) throw NO_ROOM;
  let giveUp = (_reason: RpcError) => {};
  call.onCancel((reason) => giveUp(reason));
  const ask: Ask = (path, request, { request: translate, response } = AS_IT_IS) =>
    new Promise((resolve, reject) => {
      if (call.isClosed) return reject(new RpcError(Code.CANCELED, "context canceled"));
      const cancel = upstream.call({
        path,
        request: translate(request),
        headers: passedHeaders(call),
        admits: (size) => held.tryHold(size),
        onDone: (outcome) => outcome instanceof EtcdError ? reject(refusalOf(outcome)) : resolve(response(outcome)),
      });
      giveUp = (reason) => {
        cancel();
        reject(reason);
      };
    });
  try {
    const bytes = await respond(ask);
    if (call.isClosed) held.end();
    else reply(call, bytes, held);
  } catch (error) {
    held.end();
    throw error instanceof WireError ? malformed(error) : error;
  }
}

/** Makes a call of the cluster with the rights of the client. Rejects with an RpcError. */
export type Ask = (path: string, request: Uint8Array, translation?: Translation) => Promise<Uint8Array>;

function malformed(error: unknown): RpcError {
  if (!(error instanceof WireError)) throw error;
  return new RpcError(Code.INTERNAL, `the member has sent a malformed response: ${error.message}`);
}

export function unaryMethod(upstream: Upstream, path: string, translation?: Translation): Method {
  return {
    kind: "unary",
    path,
    handle: (call, request) => forwardCall(upstream, call, request.slice(), { translation }),
  };
}

/** One request, many responses. While the client does not read, the member holds back. */
export function streamingMethod(upstream: Upstream, path: string, translation: Translation = AS_IT_IS): Method {
  return {
    kind: "server_streaming",
    path,
    handle(call, request) {
      new ForwardedStream(upstream, call, translation.request(request.slice()), translation);
    },
  };
}

class ForwardedStream {
  readonly #upstream: Upstream;
  readonly #call: StreamCall;
  readonly #request: Uint8Array;
  readonly #translation: Translation;
  #current: TransportCall | undefined;
  #attempts = 0;
  #isPaused = false;

  constructor(upstream: Upstream, call: StreamCall, request: Uint8Array, translation: Translation) {
    this.#upstream = upstream;
    this.#call = call;
    this.#request = request;
    this.#translation = translation;
    call.onDrain(() => {
      this.#isPaused = false;
      this.#current?.resume();
    });
    call.onCancel(() => this.#current?.cancel());
    this.#begin();
  }

  #begin(): void {
    const transport = this.#upstream.next();
    this.#attempts++;
    const current = this.#current = transport.open(this.#call.path, passedHeaders(this.#call), {
      onMessage: (message) => this.#passOn(message),
      onEnd: (error) => {
        if (error === undefined) return this.#call.end();
        const isRefusal = !error.isUnsent || this.#attempts >= this.#upstream.transports.length;
        if (error.status === "UNAVAILABLE") this.#upstream.rest(transport);
        if (!isRefusal) return this.#upstream.clock.defer(() => this.#call.isClosed || this.#begin());
        const { code, message } = refusalOf(error);
        this.#call.fail(code, message);
      },
    });
    current.send(this.#request);
    current.end();
  }

  #passOn(message: Uint8Array): void {
    let response: Uint8Array;
    try {
      response = this.#translation.response(message);
    } catch (error) {
      this.#current?.cancel();
      const { code, message } = malformed(error);
      return this.#call.fail(code, message);
    }
    if (this.#call.send(response) || this.#isPaused) return;
    this.#isPaused = true;
    this.#current?.pause();
  }
}
