/**
 * The common part of locks and elections: a queue of keys under one prefix, each attached to its owner's lease, in
 * order of creation. The oldest key is at the head.
 *
 * A call that fails or is canceled deletes its key. Meanwhile the client may retry with the same lease, often at
 * another member, and so use the same key. Two rules keep the deletion from removing a holder's key:
 * 1. Every call writes the key, and deletes it only while that write is the last one.
 * 2. A call that finds the key at the head already never deletes it, since another call may have reported it as held.
 *
 * Limit: a first call that was delayed can write the key last, and delete it while its repeat waits. The repeat then
 * fails as if its lease had ended.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { concatBytes, utf8 } from "../../base/bytes.ts";
import type { ResponseHeader } from "../../gen/etcdserverpb/header_pb.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  type CompareSchema,
  KV,
  type PutRequestSchema,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type RangeRequestSchema,
  type RequestOpSchema,
} from "../../gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../gen/etcdserverpb/lease_pb.ts";
import { Event_EventType } from "../../gen/mvccpb/kv_pb.ts";
import { ApiError } from "../errors.ts";
import type { LocalClient } from "./local_client.ts";

/** Time to live, in seconds, of the lease that a caller without one is given. */
const SESSION_TTL = 60n;

/**
 * Returns `lease`, or grants a new lease if it is 0. As in etcd, the server keeps neither alive, even while the call
 * waits. A caller that may wait for more than a minute must pass its own lease.
 */
export async function sessionLease(client: LocalClient, lease: bigint): Promise<bigint> {
  return lease !== 0n ? lease : (await client.call(Lease.method.leaseGrant, { TTL: SESSION_TTL })).ID;
}

/** A key that has reached the head of its queue. */
export interface Acquired {
  readonly key: Uint8Array;
  readonly createRevision: bigint;
  /** The header of the write by which the call joined the queue. */
  readonly joined: ResponseHeader;
  /** The header of the response that showed the key at the head. */
  readonly header: ResponseHeader;
}

/** Returns the range of all keys in the queue of a lock or an election. */
export function queueRange(name: Uint8Array): { key: Uint8Array; rangeEnd: Uint8Array } {
  return { key: concatBytes([name, utf8("/")]), rangeEnd: concatBytes([name, utf8("0")]) };
}

/** The queue of contenders for a lock or an election. Each has a key `<name>/<lease ID in lower-case hex>`. */
export class LeaseQueue {
  readonly #client: LocalClient;
  readonly #prefix: Uint8Array;
  readonly #prefixEnd: Uint8Array;

  constructor(client: LocalClient, name: Uint8Array) {
    this.#client = client;
    ({ key: this.#prefix, rangeEnd: this.#prefixEnd } = queueRange(name));
  }

  /** All keys of the queue. */
  get range(): { key: Uint8Array; rangeEnd: Uint8Array } {
    return { key: this.#prefix, rangeEnd: this.#prefixEnd };
  }

  /** A RangeRequest for the oldest key, which is the head of the queue. */
  get head(): MessageInitShape<typeof RangeRequestSchema> {
    return {
      ...this.range,
      limit: 1n,
      sortOrder: RangeRequest_SortOrder.ASCEND,
      sortTarget: RangeRequest_SortTarget.CREATE,
    };
  }

  /**
   * Joins the queue, or resumes the lease's existing place, and waits until the key is at the head. Returns undefined
   * if the key was deleted meanwhile. A call that fails or is canceled leaves the queue. Without `value`, an existing
   * key keeps its value.
   */
  async acquire(lease: bigint, value?: Uint8Array): Promise<Acquired | undefined> {
    const client = this.#client;
    const key = concatBytes([this.#prefix, utf8(lease.toString(16))]);
    client.requireAccess({ ownKey: key, ...this.range });
    const { header: joined, succeeded: isNew, responses } = await client.call(KV.method.txn, {
      compare: [createdAt(key, 0n)],
      // A new key is the last of the queue, so it is at the head only if it is alone. Counting is cheaper than sorting.
      success: [put({ key, value, lease }), read({ ...this.range, countOnly: true })],
      failure: [put({ key, value, lease, ignoreValue: value === undefined }), read(this.head), read({ key })],
    });
    const [all, own] = responses.flatMap(({ response }) => response.case === "responseRange" ? [response.value] : []);
    const modRevision = joined.revision;
    const createRevision = isNew ? modRevision : own.kvs[0].createRevision;
    const isHead = isNew ? all.count === 1n : all.kvs[0].createRevision === createRevision;
    const acquired = { key, createRevision, joined, header: joined };
    if (isHead && !isNew) return acquired;
    try {
      client.throwIfCancelled();
      if (isHead) return acquired;
      await this.#waitForHead(createRevision);
      const { header, kvs: [found] } = await client.call(KV.method.range, { key });
      client.throwIfCancelled();
      if (found?.createRevision !== createRevision) return undefined;
      if (found.modRevision === modRevision) return { ...acquired, header };
      // Another call has written the key since. Writing it again keeps that call from deleting it (rule 1).
      const written = await client.call(KV.method.txn, {
        compare: [createdAt(key, createRevision)],
        success: [put({ key, lease, ignoreValue: true })],
      });
      return written.succeeded ? { ...acquired, header: written.header } : undefined;
    } catch (reason) {
      // Leave the queue. If that fails too, the key is deleted when its lease ends.
      const leave = { compare: [modifiedAt(key, modRevision)], success: [remove(key)] };
      await client.undo(leave).catch(() => {});
      throw reason;
    }
  }

  /**
   * Waits until no key older than `createRevision` is left. Only the one just before is watched, so that a deletion
   * wakes one waiter and not all of them. Throws when the call is cancelled.
   *
   * Older keys can only disappear, so any state that includes `createRevision` is new enough.
   */
  async #waitForHead(createRevision: bigint): Promise<void> {
    const { isMember } = this.#client;
    for (;;) {
      const { header, kvs } = await this.#client.call(KV.method.range, {
        ...this.range,
        limit: 1n,
        sortOrder: RangeRequest_SortOrder.DESCEND,
        sortTarget: RangeRequest_SortTarget.CREATE,
        maxCreateRevision: createRevision - 1n,
        keysOnly: true,
        // On a member a serializable read suffices, since the member has already applied this call's write. Through a
        // proxy, such a read might not include that write.
        serializable: isMember,
      });
      if (kvs.length === 0) return;
      // A member watches from the next revision, which avoids reading history. A proxy watches from the current one,
      // because a watcher at a future revision would block progress requests on its shared stream.
      await this.#waitForDeletion(kvs[0].key, header.revision + (isMember ? 1n : 0n));
    }
  }

  /** Waits until the key is deleted, or until a compaction may have hidden its deletion. */
  async #waitForDeletion(key: Uint8Array, startRevision: bigint): Promise<void> {
    try {
      for await (const { events } of this.#client.watch({ key, startRevision })) {
        if (events.some((event) => event.type === Event_EventType.DELETE)) return;
      }
    } catch (error) {
      if (error !== ApiError.COMPACTED) throw error;
    }
  }
}

/** A comparison that is true if the key was created at `revision`. With 0, it is true if the key does not exist. */
export function createdAt(key: Uint8Array, revision: bigint): MessageInitShape<typeof CompareSchema> {
  return {
    key,
    target: Compare_CompareTarget.CREATE,
    result: Compare_CompareResult.EQUAL,
    targetUnion: { case: "createRevision", value: revision },
  };
}

function modifiedAt(key: Uint8Array, revision: bigint): MessageInitShape<typeof CompareSchema> {
  return {
    key,
    target: Compare_CompareTarget.MOD,
    result: Compare_CompareResult.EQUAL,
    targetUnion: { case: "modRevision", value: revision },
  };
}

type Operation = MessageInitShape<typeof RequestOpSchema>;

export function put(value: MessageInitShape<typeof PutRequestSchema>): Operation {
  return { request: { case: "requestPut", value } };
}

export function remove(key: Uint8Array): Operation {
  return { request: { case: "requestDeleteRange", value: { key } } };
}

function read(value: MessageInitShape<typeof RangeRequestSchema>): Operation {
  return { request: { case: "requestRange", value } };
}
