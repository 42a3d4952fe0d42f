/**
 * Finds out whether the server would accept a plan's writes. It checks permissions for both branches of a transaction,
 * and its size, before it evaluates the comparisons. A probe is a transaction whose comparisons cannot succeed.
 */

import { successor } from "../../base/bytes.ts";
import { keyText } from "../../base/text/key_text.ts";
import { formatSize } from "../../base/text/size.ts";
import { type Init, KV, type RequestOp } from "../messages/mod.ts";
import { EtcdError } from "../mod.ts";
import { type Change, copyOf } from "./difference.ts";
import type { Plan } from "./plan.ts";
import { callPatiently, type Cluster, hasCode, isTooLarge } from "./requests.ts";
import { sizeOf } from "./source.ts";

/** Compare.result and Compare.target (frozen: on the wire). */
const LESS = 2;
const VERSION = 0, VALUE = 3;
/** Operations in one probe: few, since the server's limit is not known. */
const OPERATIONS_MAX = 8;
/** What a probe has more than a Put of the same value, besides two more copies of the key. */
const PROBE_OVERHEAD = 28;

/** Returns a sentence for each reason for which the server would refuse a write. */
export async function probeWrites(cluster: Cluster, { spool }: Plan): Promise<string[]> {
  let first: Uint8Array | undefined, last: Uint8Array | undefined, largest: Change | undefined;
  /** Attaching a key needs permission for every other key of its lease. */
  const leased = new Map<bigint, Uint8Array>();
  for await (const page of spool.read()) {
    for (const change of page) {
      const { key, after } = change;
      first ??= new Uint8Array(key);
      last = key;
      if (largest === undefined || sizeOf(after) > sizeOf(largest.after)) largest = copyOf(change);
      if (after?.lease && !leased.has(after.lease)) leased.set(after.lease, new Uint8Array(key));
    }
  }
  const isDenied = async (success: readonly Init<RequestOp>[]): Promise<boolean> => {
    for (let at = 0; at < success.length; at += OPERATIONS_MAX) {
      const error = await probe(cluster, first!, success.slice(at, at + OPERATIONS_MAX));
      if (hasCode(error, "etcdserver: permission denied")) return true;
    }
    return false;
  };
  const advice = "Use root, or `role grant-permission`.";
  if (await isDenied([{ request_delete_range: { key: first, range_end: successor(last!) } }])) {
    // The user may still write each key.
    for await (const page of spool.read()) {
      if (await isDenied(page.map(({ key }) => ({ request_delete_range: { key } })))) {
        return [`Permission denied: the user cannot write all of these keys. ${advice}`];
      }
    }
  }
  if (await isDenied([...leased].map(([lease, key]) => ({ request_put: { key, lease } })))) {
    return [`Permission denied: the user cannot write another key on one of the leases. ${advice}`];
  }
  const { key, after } = largest!;
  const padding = new Uint8Array(Math.max(0, (after?.value.length ?? 0) - 2 * key.length - PROBE_OVERHEAD));
  if (!isTooLarge(await probe(cluster, key, [{ request_delete_range: { key } }], padding))) return [];
  const what = `${keyText(key)}: the key and its value (${formatSize(sizeOf(after))})`;
  return [`${what} exceed the request limit. Raise --max-request-bytes on the members and on this command.`];
}

/** Resolves to the server's refusal, if any. */
async function probe(
  cluster: Cluster,
  key: Uint8Array,
  success: Init<RequestOp>[],
  padding?: Uint8Array,
): Promise<EtcdError | undefined> {
  const never = { key, result: LESS, target: VERSION, version: 0n };
  const compare = padding === undefined ? [never] : [never, { key, target: VALUE, value: padding }];
  try {
    await callPatiently(cluster, KV.txn, { compare, success });
    return undefined;
  } catch (error) {
    if (error instanceof EtcdError && error.status !== "UNAVAILABLE") return error;
    throw error;
  }
}
