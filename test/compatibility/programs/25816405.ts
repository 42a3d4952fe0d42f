/** Compiled against the client of 25816405 (0.4.0). It is never run, and never changed. */

import {
  type ChildrenOptions,
  type Client,
  type ClientElection,
  type Entry,
  type ErrorReason,
  type EtcdError,
  type Held,
  type LeaderOptions,
  type Registration,
  type Scan,
  type ScanOptions,
  type Snapshot,
  ValueError,
  type ValueIssue,
  type ValueSchema,
  type View,
  type ViewObserveOptions,
} from "keelson";
import type { WatchChangeRequest, WatchChangeResponse } from "keelson/messages";

export async function walk(etcd: Client): Promise<[Entry[], number, number, string[]]> {
  const paging: ScanOptions = { pageSize: 10, isSerializable: true };
  const splitting: ChildrenOptions = { delimiter: ":", revision: 1 };
  const scan: Scan = etcd.scan("a/", paging);
  const entries: Entry[] = [];
  for await (const entry of scan) entries.push(entry);
  return [entries, scan.revision, await etcd.count("a/"), await etcd.children("a:", splitting)];
}

export const tryLock = (etcd: Client): Promise<Held | undefined> => etcd.tryLock("a", { ttl: 5 });

export async function move(registration: Registration): Promise<void> {
  await registration.put("b");
}

export async function leaderOf(etcd: Client): Promise<Entry | undefined> {
  const election: ClientElection = etcd.election("a");
  const options: LeaderOptions = { hasVacancies: true };
  for await (const leader of election.observe(options)) return leader;
  return await election.leader();
}

const issues: readonly ValueIssue[] = [{ message: "not a string", path: ["a", { key: 0 }] }];
const length: ValueSchema<string, number> = {
  "~standard": { validate: (value) => typeof value === "string" ? { value: value.length } : { issues } },
};
export const invalid: { key: string; issues: readonly ValueIssue[] } = new ValueError("a", issues);

export async function useView(etcd: Client): Promise<[number | undefined, Map<string, number>]> {
  const view: View<string, number> = etcd.view("a/", length);
  await view.put("b", "text");
  await view.update("b", (text) => text?.trim() ?? "");
  return [await view.get("b"), await view.list()];
}

export async function follow(view: View<string, number>): Promise<[boolean, number, ValueError | undefined]> {
  const options: ViewObserveOptions = { onError: (error: ValueError) => void error.key };
  const observed = await view.observe(options);
  const unsubscribe: () => void = observed.subscribe(() => {});
  const snapshot: Snapshot<number> = observed.getSnapshot();
  unsubscribe();
  return [observed.isCurrent && snapshot.isCurrent, snapshot.revision, snapshot.errors.get("b")];
}

const future: ErrorReason = "REQUIRED_REVISION_IS_A_FUTURE_REVISION";
export const isFuture = (error: EtcdError): boolean => error.reason === future;
export const mayBeApplied = (error: EtcdError): boolean => error.applied === "yes" || error.applied === "maybe";
export const delayOf = (error: EtcdError): number | undefined => error.retryAfterMs;

export type Change = (request: WatchChangeRequest) => Promise<WatchChangeResponse>;
export const partsOf = (
  request: WatchChangeRequest,
): [Uint8Array, bigint, bigint, readonly bigint[], Uint8Array[]] => [
  request.stream_id,
  request.member_id,
  request.sequence,
  request.cancels,
  request.creates.map(({ key }) => key),
];
