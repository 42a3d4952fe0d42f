/** Forwards RPCs to the cluster, and their responses to the client. */

import type { DescMethod } from "@bufbuild/protobuf";
import { fail } from "../../../api/mod.ts";
import { assert } from "../../../base/assert.ts";
import { Reservation, Use } from "../../../transport/admission/mod.ts";
import { AdmittedCall } from "./admitted_call.ts";
import { PROXY_CALL_COST, PROXY_COPIED_SIZE_MAX } from "./limits.ts";
import { WireError } from "../../../base/varint.ts";
import { EtcdError, type TransportCall } from "../../../client/mod.ts";
import {
  CANCELED,
  type Method,
  noBufferSpace,
  ownError,
  pathOf,
  type RpcError,
  type StreamCall,
  type UnaryCall,
} from "../../../transport/rpc/call/mod.ts";
import { Parts } from "../../../transport/wire/mod.ts";
import { asRpcError, passedHeaders } from "./passed_on.ts";
import type { Upstream } from "./upstream.ts";
import { CALL_PATIENCE_MS } from "./upstream_member.ts";

/** Rewrites messages between the client and the cluster. Either method may return its argument unchanged. */
export interface Translation {
  /** Throws an RpcError for an invalid request. */
  request(message: Uint8Array): Uint8Array;
  response(message: Uint8Array): Uint8Array;
}

export const AS_IT_IS: Translation = { request: (message) => message, response: (message) => message };

export interface ForwardOptions {
  /** By default, messages are forwarded unchanged. */
  readonly translation?: Translation;
  /** See `UpstreamCall.isOld`. */
  isOld?(response: Uint8Array): boolean;
  /** Called before the client gets the outcome, with the translated response, or with undefined if the call failed. */
  onOutcome?(response: Uint8Array | undefined): void;
}

/**
 * Forwards one unary call. `request` is kept until the call ends, and the transport charges it to the client's memory
 * budget.
 */
export function forwardCall(
  upstream: Upstream,
  call: UnaryCall,
  request: Uint8Array,
  options: ForwardOptions = {},
): void {
  const { translation = AS_IT_IS } = options;
  const message = translation.request(request);
  const held = new Reservation(call.budget);
  if (!held.tryHold(PROXY_CALL_COST)) throw noBufferSpace(held);
  const refuse = (error: RpcError) => {
    held.end();
    fail(call, error);
  };
  call.onCancel(() => {
    held.end();
    // The cluster may have executed the cancelled call.
    options.onOutcome?.(undefined);
  });
  if (held.isOver) return;
  const forwarded = new AdmittedCall(upstream, call.budget, {
    path: call.path,
    request: message,
    headers: passedHeaders(call),
    isOld: options.isOld,
    onDone(outcome) {
      if (outcome instanceof EtcdError) {
        options.onOutcome?.(undefined);
        return refuse(asRpcError(outcome));
      }
      let response: Uint8Array;
      try {
        response = translation.response(outcome);
      } catch (error) {
        options.onOutcome?.(undefined);
        return refuse(malformed(error));
      }
      upstream.renewedTokens.note(call);
      options.onOutcome?.(response);
      reply(call, response, held);
    },
  });
  held.keep(forwarded);
}

/**
 * Responds from the proxy's memory. Returns false if the client's memory budget has no space; forward the call then.
 */
export function tryReply(call: UnaryCall, response: Uint8Array): boolean {
  const held = new Reservation(call.budget, Use.RESULT);
  if (!held.tryHold(response.length)) return false;
  reply(call, response, held);
  return true;
}

function reply(call: UnaryCall, response: Uint8Array, held: Reservation): void {
  if (response.length > PROXY_COPIED_SIZE_MAX || call.budget.isTight) {
    // The response counts in the budget until the client has read it.
    call.replyBody(new Parts([response], held));
  } else {
    call.reply(response);
    held.end();
  }
}

/**
 * Responds to a call after several requests to the cluster, one after the other. `respond` rejects with an RpcError.
 */
export async function respondBy(
  upstream: Upstream,
  call: UnaryCall,
  respond: (ask: Ask) => Promise<Uint8Array>,
): Promise<void> {
  const held = new Reservation(call.budget);
  if (!held.tryHold(PROXY_CALL_COST)) throw noBufferSpace(held);
  let last: AdmittedCall | undefined;
  held.keep({ close: () => last?.close() });
  let giveUp = (_reason: RpcError) => {};
  call.onCancel((reason) => giveUp(reason));
  const ask: Ask = (path, request, { request: translate, response } = AS_IT_IS) =>
    new Promise((resolve, reject) => {
      if (call.isClosed) return reject(CANCELED);
      // Release the previous response first. Other responses of the cluster could be waiting for that space.
      last?.close();
      last = new AdmittedCall(upstream, call.budget, {
        path,
        request: translate(request),
        headers: passedHeaders(call),
        onDone: (outcome) => outcome instanceof EtcdError ? reject(asRpcError(outcome)) : resolve(response(outcome)),
      });
      giveUp = (reason) => {
        held.end();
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

/** Calls the cluster with the client's credentials. Rejects with an RpcError. */
export type Ask = (path: string, request: Uint8Array, translation?: Translation) => Promise<Uint8Array>;

function malformed(error: unknown): RpcError {
  if (!(error instanceof WireError)) throw error;
  return ownError("INTERNAL_ERROR", { detail: `the member has sent a malformed response: ${error.message}` });
}

/** Returns a method that forwards a unary or server-streaming RPC. */
export function forwardedMethod(upstream: Upstream, rpc: DescMethod, translation: Translation = AS_IT_IS): Method {
  const kind = rpc.methodKind;
  const path = pathOf(rpc);
  if (kind === "unary") {
    return { kind, path, handle: (call, request) => forwardCall(upstream, call, request.slice(), { translation }) };
  }
  assert(kind === "server_streaming", `${path} takes a stream of requests, so it needs its own handler`);
  return { kind, path, handle: (call, request) => void new ForwardedStream(upstream, call, request, translation) };
}

/** A forwarded server-streaming call. It pauses the upstream call while the client does not read. */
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
    this.#request = translation.request(request.slice());
    this.#translation = translation;
    call.onDrain(() => {
      this.#isPaused = false;
      this.#current?.resume();
    });
    call.onCancel(() => this.#current?.cancel());
    this.#begin();
  }

  #begin(): void {
    // These streams only read, so another member can take over until the first response.
    let canMove = ++this.#attempts < this.#upstream.transports.length;
    const current = this.#current = this.#upstream.next().open(this.#call.path, passedHeaders(this.#call), {
      get patienceMs(): number {
        return canMove ? CALL_PATIENCE_MS : Infinity;
      },
      onMessage: (message) => {
        canMove = false;
        this.#passOn(message);
      },
      onEnd: (error) => {
        if (error === undefined) return this.#call.end();
        if (canMove && error.status === "UNAVAILABLE") {
          return this.#upstream.clock.defer(() => this.#call.isClosed || this.#begin());
        }
        fail(this.#call, asRpcError(error));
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
      return fail(this.#call, malformed(error));
    }
    if (this.#call.send(response) || this.#isPaused) return;
    this.#isPaused = true;
    this.#current?.pause();
  }
}
