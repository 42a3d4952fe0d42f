/** keelson.v1.Inspect: ListFolder, History and ListLeases, the unary methods that read keys. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { utf8 } from "../../base/bytes.ts";
import { INSPECT_PAGE_MAX } from "../../base/limits.ts";
import { clampInt64 } from "../../base/varint.ts";
import type {
  HistoryRequest,
  HistoryResponseSchema,
  ListFolderRequest,
  ListFolderResponseSchema,
  ListLeasesRequest,
  ListLeasesResponseSchema,
} from "../../gen/keelson/v1/inspect_pb.ts";
import type { KeyValueSchema } from "../../gen/mvccpb/kv_pb.ts";
import type { KeyHead, Member } from "../../member/mod.ts";
import { fromApply, fromMember } from "../errors.ts";
import type { CallContext } from "../implementation.ts";

export interface InspectContext extends CallContext {
  readonly member: Member;
}

const SLASH = utf8("/");

/** Returns the requested limit, capped at INSPECT_PAGE_MAX, or `byDefault` if the request sets none. */
export function limitOf(asked: bigint, byDefault: number): number {
  const limit = clampInt64(asked);
  return limit <= 0 ? byDefault : Math.min(limit, INSPECT_PAGE_MAX);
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

export async function listFolder(
  request: ListFolderRequest,
  { member, call, caller }: InspectContext,
): Promise<MessageInitShape<typeof ListFolderResponseSchema>> {
  const { prefix } = request;
  // A user gets only the keys that it may read. A guest gets an error unless it may read the whole prefix, so that a
  // client that has a password knows that it must log in.
  const denied = caller.proof === "guest" &&
    member.facade.access.checkPrefixRead(caller, prefix);
  if (denied) throw fromApply(denied);
  const page = await member.facade.inspection.folder(caller, call, {
    prefix,
    delimiter: delimiterOf(request),
    after: request.after,
    limit: limitOf(request.limit, 100),
    revision: Math.max(clampInt64(request.revision), 0),
  });
  if (typeof page === "string") throw fromApply(page);
  const items = page.items.map(({ name, keyCount, head }) =>
    head === undefined
      ? { name, keyCount: BigInt(keyCount) }
      : { name, key: keyValueOf(head), valueSize: BigInt(head.valueSize) }
  );
  return { items, more: page.more, revision: BigInt(page.revision), keyCount: BigInt(page.keyCount) };
}

export async function listLeases(
  { after, limit, onlyLocks, withoutCount }: ListLeasesRequest,
  { member: { facade }, call, caller }: InspectContext,
): Promise<MessageInitShape<typeof ListLeasesResponseSchema>> {
  const query = { after, limit: limitOf(limit, 100), onlyLocks, withoutCount };
  const page = await facade.inspection.leases(caller, call, query);
  if (typeof page === "string") throw fromApply(page);
  // Only the leader knows the remaining TTLs. A follower forwards these queries in one batch.
  const leases = await Promise.all(
    page.leases.map((lease) =>
      new Promise<typeof lease & { ttl: bigint; grantedTtl: bigint }>((resolve, reject) =>
        facade.leases.findTime(lease.id, (status, error) => {
          if (error !== undefined) reject(fromMember(error));
          else resolve({ ...lease, ttl: BigInt(status?.ttl ?? -1), grantedTtl: BigInt(status?.grantedTtl ?? 0) });
        }, call)
      )
    ),
  );
  return { ...page, leases };
}

export async function history(
  { key, beforeRevision, limit }: HistoryRequest,
  { member, call, caller }: InspectContext,
): Promise<MessageInitShape<typeof HistoryResponseSchema>> {
  const query = { key, beforeRevision: clampInt64(beforeRevision), limit: limitOf(limit, 20) };
  const found = await member.facade.inspection.changes(caller, call, query);
  if (typeof found === "string") throw fromApply(found);
  const changes = found.changes.map(({ head, value, isDelete }) => ({
    kv: { ...keyValueOf(head), value },
    isDelete,
    timeMs: BigInt(member.timeOf(head.modRevision)),
  }));
  return { changes, compactRevision: BigInt(found.compactRevision), more: found.more };
}
