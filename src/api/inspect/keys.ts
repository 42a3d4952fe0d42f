/** keelson.v1.Inspect: requests about keys that are served at once. */
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { utf8 } from "../../base/bytes.ts";
import { clampInt64 } from "../../base/varint.ts";
import {
  HistoryRequestSchema,
  HistoryResponseSchema,
  ListFolderRequestSchema,
  ListFolderResponseSchema,
} from "../../gen/keelson/v1/inspect_pb.ts";
import type { KeyValueSchema } from "../../gen/mvccpb/kv_pb.ts";
import type { UnaryCall } from "../../transport/rpc/call/mod.ts";
import type { Caller, KeyHead, StateFacade } from "../../member/mod.ts";
import { fromApply } from "../errors.ts";
import { replyWithMessage } from "../header.ts";
import { decodeMessage, fail } from "../request.ts";

const SLASH = utf8("/");
const LIMIT_MAX = 1000;

/** What a request asks for, within limits. */
export function limitOf(asked: bigint, byDefault: number): number {
  const limit = clampInt64(asked);
  return limit <= 0 ? byDefault : Math.min(limit, LIMIT_MAX);
}

export function delimiterOf({ delimiter }: { readonly delimiter: Uint8Array }): Uint8Array {
  return delimiter.length === 0 ? SLASH : delimiter;
}

/** A KeyValue without its value. */
export function keyValueOf(head: KeyHead): MessageInitShape<typeof KeyValueSchema> {
  return {
    key: head.key,
    createRevision: BigInt(head.createRevision),
    modRevision: BigInt(head.modRevision),
    version: BigInt(head.version),
    lease: head.lease,
  };
}

export function listFolder(facade: StateFacade, call: UnaryCall, bytes: Uint8Array, caller: Caller): void {
  // A copy: the response may take several turns.
  const request = decodeMessage(ListFolderRequestSchema, bytes.slice());
  const query = {
    prefix: request.prefix,
    delimiter: delimiterOf(request),
    after: request.after,
    limit: limitOf(request.limit, 100),
    revision: Math.max(clampInt64(request.revision), 0),
  };
  facade.inspection.folder(caller, call, query, (page) => {
    if (typeof page === "string") return fail(call, fromApply(page));
    const { items, more, revision, keyCount } = page;
    const response = create(ListFolderResponseSchema, {
      items: items.map(({ name, keyCount, head }) =>
        head === undefined
          ? { name, keyCount: BigInt(keyCount) }
          : { name, key: keyValueOf(head), valueSize: BigInt(head.valueSize) }
      ),
      more,
      revision: BigInt(revision),
      keyCount: BigInt(keyCount),
    });
    replyWithMessage(call, toBinary(ListFolderResponseSchema, response));
  });
}

export function history(
  facade: StateFacade,
  call: UnaryCall,
  bytes: Uint8Array,
  caller: Caller,
  timeOf: (revision: number) => number,
): void {
  const { key, beforeRevision, limit } = decodeMessage(HistoryRequestSchema, bytes);
  const query = { key, beforeRevision: clampInt64(beforeRevision), limit: limitOf(limit, 20) };
  facade.inspection.changes(caller, call, query, (found) => {
    if (typeof found === "string") return fail(call, fromApply(found));
    const { changes, compactRevision, more } = found;
    const response = create(HistoryResponseSchema, {
      changes: changes.map(({ head, value, isDelete }) => ({
        kv: { ...keyValueOf(head), value },
        isDelete,
        timeMs: BigInt(timeOf(head.modRevision)),
      })),
      compactRevision: BigInt(compactRevision),
      more,
    });
    replyWithMessage(call, toBinary(HistoryResponseSchema, response));
  });
}
