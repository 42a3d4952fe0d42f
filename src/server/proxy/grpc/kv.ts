/** The proxy's KV service. Serializable ranges are served from the cache if possible. */

import { decode } from "../../../api/mod.ts";
import type { UnaryCall } from "../../../transport/rpc/call/mod.ts";
import {
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  responseRevision,
} from "../../../transport/wire/mod.ts";
import { forwardCall, type Translation, tryReply } from "./forward.ts";
import type { Leasing, Write } from "./leasing.ts";
import { headersKey, passedHeaders } from "./passed_on.ts";
import type { RangeCache } from "./range_cache.ts";
import type { Upstream } from "./upstream.ts";
import { writtenBy } from "./written_keys.ts";

/** The handler may keep `request`. */
type Handler = (call: UnaryCall, request: Uint8Array, translation: Translation | undefined) => void | Promise<void>;
export type KvHandlers = Readonly<Record<"range" | "put" | "deleteRange" | "txn" | "compact", Handler>>;

export interface KvOptions {
  readonly upstream: Upstream;
  /** The cache holds keys as clients see them, without the namespace prefix. */
  readonly cache: RangeCache;
  /** If true, no range response has a lower revision than an earlier one, even if that went to another client. */
  readonly isOrdered: boolean;
  /** Undefined without key leasing. Every linearizable read then goes to the cluster. */
  readonly leasing: Leasing | undefined;
}

export function kvHandlers({ upstream, cache, isOrdered, leasing }: KvOptions): KvHandlers {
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
    const options = { translation, isOld, onOutcome };
    if (leasing === undefined) return forwardCall(upstream, call, bytes, options);
    return leasing.range(call, bytes, request, options);
  };
  const write = (decoder: (bytes: Uint8Array) => Write): Handler => (call, bytes, translation) => {
    const operation = decode(decoder, bytes);
    const onOutcome = (response?: Uint8Array) => {
      const revision = responseRevision(response);
      for (const { key, rangeEnd } of writtenBy(operation)) cache.forget(key, rangeEnd, revision);
    };
    if (leasing === undefined) return forwardCall(upstream, call, bytes, { translation, onOutcome });
    return leasing.write(call, bytes, operation, { translation, onOutcome });
  };
  const compact: Handler = (call, bytes, translation) => {
    const { revision } = decode(decodeCompactionRequest, bytes);
    const onOutcome = (response?: Uint8Array) => {
      if (response !== undefined) cache.compact(revision);
    };
    return forwardCall(upstream, call, bytes, { translation, onOutcome });
  };
  return {
    range,
    put: write((bytes) => ({ kind: "put", put: decodePutRequest(bytes) })),
    deleteRange: write((bytes) => ({ kind: "delete", delete: decodeDeleteRangeRequest(bytes) })),
    txn: write((bytes) => ({ kind: "txn", txn: decodeTxnRequest(bytes) })),
    compact,
  };
}
