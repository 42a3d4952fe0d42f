/** Fake responses of running members, by URL, to the requests that a new member sends before it joins a cluster. */
import { utf8 } from "../../src/base/bytes.ts";
import { type ClusterMember, membersJson } from "../../src/cluster/membership/mod.ts";
import type { AskUrl, PeerResponse } from "../../src/cluster/peer/mod.ts";

/** What a running member reports: its cluster's members and version. */
export interface RunningMember {
  readonly clusterId: bigint;
  readonly members: readonly ClusterMember[];
  readonly clusterVersion?: string;
  readonly isDowngrading?: boolean;
}

/** A URL that is not in `running` does not respond. */
export function askThese(running: Readonly<Record<string, RunningMember>>): AskUrl {
  return (url, { path }) => {
    const member = running[url];
    if (member === undefined) return Promise.resolve(undefined);
    const { clusterId, members, clusterVersion = "3.7.0", isDowngrading = false } = member;
    const bodies: Record<string, string> = {
      "/members": membersJson(members),
      "/version": JSON.stringify({ etcdserver: "3.7.5", etcdcluster: clusterVersion, storage: clusterVersion }),
      "/downgrade/enabled": String(isDowngrading),
    };
    const answer: PeerResponse = { status: 200, contentType: "", body: utf8(bodies[path] ?? ""), clusterId };
    return Promise.resolve(answer);
  };
}
