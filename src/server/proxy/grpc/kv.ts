/** etcd's KV service through the proxy: ranges come out of the cache where old responses will do. */

import { decode } from "../../../api/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { Method, UnaryCall } from "../../../transport/rpc/call/mod.ts";
import {
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  type RequestOp,
  responseRevision,
  type TxnRequest,
} from "../../../transport/wire/mod.ts";
import { forwardCall, type ForwardOptions, streamingMethod, type Translation, tryReply } from "./forward.ts";
import type { Leasing } from "./leasing.ts";
import { headersKey, passedHeaders } from "./passed_on.ts";
import type { RangeCache } from "./range_cache.ts";
import type { Upstream } from "./upstream.ts";

const SERVICE = "/etcdserverpb.KV/";

/** `request` is the handler's. */
type Handler = (call: UnaryCall, request: Uint8Array, translation: Translation | undefined) => void | Promise<void>;

export interface KvOptions {
  readonly upstream: Upstream;
  /** Its keys are those that clients name. */
  readonly cache: RangeCache;
  readonly translations: Readonly<Record<string, Translation>>;
  /** No client is given a response that is older than one that was given before, to any client. */
  readonly isOrdered: boolean;
  /** Undefined: every linearizable read asks the cluster. */
  readonly leasing: Leasing | undefined;
}

export function kvMethods({ upstream, cache, translations, isOrdered, leasing }: KvOptions): Method[] {
  const forward = (call: UnaryCall, request: Uint8Array, options: ForwardOptions) =>
    leasing === undefined ? forwardCall(upstream, call, request, options) : leasing.forward(call, request, options);
  let newestRevision = 0;
  const isOld = isOrdered ? (response: Uint8Array) => responseRevision(response) < newestRevision : undefined;
  const range: Handler = (call, bytes, translation) => {
    const request = decode(decodeRangeRequest, bytes);
    const asker = headersKey(passedHeaders(call));
    const askedMs = upstream.clock.monotonicMs();
    if (request.serializable) {
      const found = cache.get(request, asker, askedMs);
      if (found !== undefined && isOld?.(found) !== true && tryReply(call, found)) return;
    }
    const onOutcome = (response?: Uint8Array) => {
      if (response === undefined) return;
      const revision = responseRevision(response);
      newestRevision = Math.max(newestRevision, revision);
      cache.add(request, asker, response, revision, askedMs);
    };
    return forward(call, bytes, { translation, isOld, onOutcome });
  };
  const put: Handler = (call, bytes, translation) => {
    const { key } = decode(decodePutRequest, bytes);
    const onOutcome = (response?: Uint8Array) => cache.forget(key, EMPTY_BYTES, responseRevision(response));
    return forward(call, bytes, { translation, onOutcome });
  };
  const deleteRange: Handler = (call, bytes, translation) => {
    const { key, rangeEnd } = decode(decodeDeleteRangeRequest, bytes);
    const onOutcome = (response?: Uint8Array) => cache.forget(key, rangeEnd, responseRevision(response));
    return forward(call, bytes, { translation, onOutcome });
  };
  const txn: Handler = (call, bytes, translation) => {
    const request = decode(decodeTxnRequest, bytes);
    const onOutcome = (response?: Uint8Array) => forgetWritten(cache, request, responseRevision(response));
    return forward(call, bytes, { translation, onOutcome });
  };
  const compact: Handler = (call, bytes, translation) => {
    const { revision } = decode(decodeCompactionRequest, bytes);
    const onOutcome = (response?: Uint8Array) => {
      if (response !== undefined) cache.compact(revision);
    };
    return forward(call, bytes, { translation, onOutcome });
  };
  const handlers = { Range: range, Put: put, DeleteRange: deleteRange, Txn: txn, Compact: compact };
  const unary = Object.entries(handlers).map(([name, handle]): Method => {
    const path = `${SERVICE}${name}`;
    return { kind: "unary", path, handle: (call, request) => handle(call, request.slice(), translations[path]) };
  });
  return [...unary, streamingMethod(upstream, `${SERVICE}RangeStream`, translations[`${SERVICE}RangeStream`])];
}

/** Whichever branch was taken: nothing is lost but a cached response. */
function forgetWritten(cache: RangeCache, { success, failure }: TxnRequest, revision: number): void {
  const forget = (operation: RequestOp) => {
    if (operation.kind === "put") cache.forget(operation.put.key, EMPTY_BYTES, revision);
    else if (operation.kind === "delete") cache.forget(operation.delete.key, operation.delete.rangeEnd, revision);
    else if (operation.kind === "txn") forgetWritten(cache, operation.txn, revision);
  };
  success.forEach(forget);
  failure.forEach(forget);
}
