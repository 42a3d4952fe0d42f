/**
 * etcd's KV service. All methods but Compact are `encoded`: they work on protobuf bytes instead of message objects.
 * Their responses are copied from the stored records, and a write normally enters the WAL as the client has sent it.
 */
import { PAGE_METADATA, PAGE_SIZE_MAX } from "../../base/range_request.ts";
import { clampInt64 } from "../../base/varint.ts";
import { CompactionResponseSchema, KV } from "../../gen/etcdserverpb/kv_pb.ts";
import type { Caller, StateFacade } from "../../member/mod.ts";
import { type FoundRange, isReadOnly } from "../../state/apply/mod.ts";
import type { Call, UnaryCall } from "../../transport/rpc/call/mod.ts";
import { decodeRangeRequest, type RangeRequest } from "../../transport/wire/mod.ts";
import { aboutRange, keysOfDelete, keysOfPut, keysOfTxn } from "../audited_keys.ts";
import { type ApiError, fromRead, fromRefusal } from "../errors.ts";
import type { MemberHost } from "../host.ts";
import { implement } from "../implement.ts";
import { encoded } from "../implementation.ts";
import { fail, replyWithRange, replyWithSmallRange } from "../response.ts";
import { type PrepareListener, prepareWrite, responseOf, resultOf, type WriteContext } from "../writes/mod.ts";
import { DELETE_RANGE, PUT, TXN } from "./kv_writes.ts";
import { RangeStream } from "./range_stream.ts";
import { checkRange, checkRangeStream } from "./validation.ts";

const EXECUTE: PrepareListener<WriteContext<UnaryCall>> = {
  onPrepared: (write) => write.execute(),
  onRefused: (error, { call }) => fail(call, error),
};

const setUp = (host: MemberHost) => ({ facade: host.member.facade, headers: host.member.facade, limits: host });

export const kvService = implement(KV, setUp, {
  range: encoded(decodeRangeRequest, {
    access: "request",
    servesGuests: true,
    effect: "read",
    audit: aboutRange,
    onLearner: ({ serializable }) => serializable,
    handle(request, { facade }, call, caller) {
      const refusal = checkRange(request) ?? admitRead(request, facade, call, caller);
      if (refusal !== undefined) return fail(call, refusal);
      if (request.limit > 1 && call.metadata.get(PAGE_METADATA) === "true") request.sizeMax = PAGE_SIZE_MAX;
      facade.range(caller, call, request, (found, held) => {
        if (typeof found === "string") fail(call, fromRead(found));
        else if (held === undefined) replyWithSmallRange(call, facade, found);
        else replyWithRange(call, facade, found as FoundRange, held);
      });
    },
  }),
  rangeStream: encoded(decodeRangeRequest, {
    access: "request",
    servesGuests: true,
    effect: "read",
    audit: aboutRange,
    handle(request, { facade, call, caller, limits }) {
      const refusal = checkRangeStream(request) ?? admitRead(request, facade, call, caller);
      if (refusal !== undefined) return fail(call, refusal);
      new RangeStream(facade, caller, call, request, limits.requestSizeMax).next();
    },
  }),
  put: encoded(PUT.decode, {
    access: "request",
    effect: "write",
    audit: (put) => ({ keys: keysOfPut(put) }),
    handle: (request, { facade }, call, caller, bytes) =>
      prepareWrite(PUT, request, { facade, call, caller, bytes }, EXECUTE),
  }),
  deleteRange: encoded(DELETE_RANGE.decode, {
    access: "request",
    effect: "write",
    audit: (deletion) => ({ keys: keysOfDelete(deletion) }),
    handle: (request, { facade }, call, caller, bytes) =>
      prepareWrite(DELETE_RANGE, request, { facade, call, caller, bytes }, EXECUTE),
  }),
  txn: encoded(TXN.decode, {
    access: "request",
    servesGuests: true,
    effect: ({ txn, isWhole }) => isWhole && isReadOnly(txn) ? "read" : "write",
    audit: ({ txn }) => ({ keys: keysOfTxn(txn) }),
    handle: (request, { facade, limits }, call, caller, bytes) =>
      prepareWrite(TXN, request, { facade, call, caller, bytes, limits }, EXECUTE),
  }),
  compact: {
    access: "compactor",
    effect: "write",
    audit: ({ revision }) => ({ about: { revision: clampInt64(revision) } }),
    handle({ physical }, { facade, call, caller, bytes }) {
      return responseOf(CompactionResponseSchema, (onResult) => {
        facade.compact(caller, bytes, physical, (outcome, error) => onResult(resultOf(outcome, error)), call);
      });
    },
  },
});

/** Counts a read against the rate limit of its tenant. Returns the refusal, if any. */
function admitRead(
  { key, rangeEnd }: RangeRequest,
  facade: StateFacade,
  call: Call,
  caller: Caller,
): ApiError | undefined {
  const refusal = facade.namespaces.admitRead(caller, call, key, rangeEnd);
  return refusal && fromRefusal(refusal);
}
