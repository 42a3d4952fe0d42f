/** Compiled against the client of efcd7e03 (0.5.0). It is never run, and never changed. */

import { create, type MessageShape } from "@bufbuild/protobuf";
import type { Client, Entry, Snapshot, View } from "keelson";
import {
  KeelsonLease,
  KeelsonWatch,
  type KeelsonWatchRequest,
  KeelsonWatchRequestSchema,
  KV,
  type PutRequest,
  PutRequestSchema,
  RangeRequest_SortOrder,
  RangeRequestSchema,
  type RangeResponse,
} from "keelson/descriptors";
import type { Field, MessageOf, NamespaceUsage } from "keelson/messages";

export async function waitForOwner(etcd: Client, signal: AbortSignal): Promise<Snapshot<Entry>> {
  const observed = await etcd.observe("a/");
  return await observed.until((now: Snapshot<Entry>) => now.has("a/owner"), { signal });
}

export async function waitForNumber(view: View<string, number>): Promise<number | undefined> {
  const observed = await view.observe();
  return (await observed.until((now) => now.get("b"))).get("b");
}

export const counted: MessageOf<{ count: Field<bigint> }> = { count: 1n };
export const sharedLeasesOf = (usage: NamespaceUsage): bigint => usage.shared_leases;

export const put: PutRequest = create(PutRequestSchema, { key: new Uint8Array(1), lease: 1n });
export const range: MessageShape<typeof KV.method.range.input> = create(RangeRequestSchema, {
  sortOrder: RangeRequest_SortOrder.DESCEND,
});
export const valuesOf = (response: RangeResponse): Uint8Array[] => response.kvs.map(({ value }) => value);
export const watch: KeelsonWatchRequest = create(KeelsonWatchRequestSchema, { creates: [{ key: put.key }] });
export const kinds: ["server_streaming", "unary"] = [
  KeelsonWatch.method.watch.methodKind,
  KeelsonLease.method.keepAlive.methodKind,
];
