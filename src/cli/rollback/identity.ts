/**
 * Tells clusters apart. Clusters that were founded with the same flags have the same ID, so an identity also has the
 * random marks of the initial members (cluster/membership/incarnation.ts). A client learns them from the position of an
 * Observe call, and so they are abbreviated as in a position. etcd and proxies report none, and missing marks prove
 * nothing.
 *
 * As text, an identity is a position without its revision (frozen: export files have it): `CLUSTER-MARKS`.
 */

import { firstKey } from "../../base/bytes.ts";
import { MEMBER_DIGITS, shortMarks } from "../../base/history/marks.ts";
import { KeelsonWatch } from "../../client/messages/mod.ts";
import type { Caller } from "../../client/mod.ts";
import { currentHeader, ifOffered, withRetries } from "../../client/rollback/mod.ts";
import { type IncarnationId, isSameIncarnation } from "../../cluster/membership/mod.ts";

/** The deadline of one attempt to read a position. */
const OBSERVE_MS_MAX = 30_000;

export function identityOf({ clusterId, marks }: IncarnationId): IncarnationId {
  return { clusterId, marks: marksOf(shortMarks(marks)) };
}

export function identityText({ clusterId, marks }: IncarnationId): string {
  return `${clusterId}-${shortMarks(marks).sort().join(".")}`;
}

/** Parses the identity with which `text` begins, if there is one. */
export function parseIdentity(text: string): IncarnationId | undefined {
  const [, clusterId, marks] = /^([0-9a-f]{1,16})-([\w.]*)/.exec(text) ?? [];
  return clusterId === undefined ? undefined : { clusterId, marks: marksOf(marks.split(".").filter(Boolean)) };
}

function marksOf(short: readonly string[]): IncarnationId["marks"] {
  return Object.fromEntries(short.map((one) => [one.slice(0, MEMBER_DIGITS), one.slice(MEMBER_DIGITS)]));
}

/** Reads the cluster's identity with the permission to read `prefix`. Rejects with RollbackError and EtcdError. */
export async function currentIdentity(caller: Caller, prefix: Uint8Array): Promise<IncarnationId> {
  const clusterId = (await currentHeader(caller, prefix)).cluster_id.toString(16);
  const key = firstKey(prefix);
  const position = await ifOffered(withRetries(caller, () => firstPosition(caller, key)));
  return { clusterId, marks: parseIdentity(position ?? "")?.marks ?? {} };
}

async function firstPosition(caller: Caller, key: Uint8Array): Promise<string | undefined> {
  const options = { signal: AbortSignal.timeout(OBSERVE_MS_MAX), isMaintenance: true };
  for await (const { position } of caller.stream(KeelsonWatch.observe, { key }, options)) {
    if (position !== "") return position;
  }
  return undefined;
}

/** Whether a common mark proves that both are the same cluster. */
export function sharesMark(a: IncarnationId, b: IncarnationId): boolean {
  return Object.entries(a.marks).some(([id, mark]) => b.marks[id] === mark);
}

/** Returns a doubt if `file` comes from another cluster than the command's. An unknown identity causes none. */
export function clusterDoubt(
  file: string,
  its: IncarnationId | undefined,
  own: IncarnationId | undefined,
): string | undefined {
  if (its === undefined || own === undefined || isSameIncarnation(its, own)) return undefined;
  const made = its.clusterId === own.clusterId
    ? `another cluster with the same ID, ${own.clusterId}, or before a restore`
    : `cluster ${its.clusterId}, but this is cluster ${own.clusterId}`;
  return `${file} was made for ${made}. Check --endpoints.`;
}
