import { formatSize } from "../../base/text/size.ts";
import type { HashKVResponse, MemberListResponse, StatusResponse } from "../../client/messages/mod.ts";
import type { AtEndpoint, Health } from "./responses.ts";

/** Tabular output, which the `simple` format joins with commas and the `table` format draws. */
export interface Rows {
  readonly header: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

export function memberRows({ members }: MemberListResponse): Rows {
  return {
    header: ["ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"],
    rows: members.map((member) => [
      member.ID.toString(16),
      member.name === "" ? "unstarted" : "started",
      member.name,
      member.peerURLs.join(","),
      member.clientURLs.join(","),
      String(member.isLearner),
    ]),
  };
}

export function healthRows(list: readonly Health[]): Rows {
  return {
    header: ["endpoint", "health", "took", "error"],
    rows: list.map(({ endpoint, isHealthy, took, error }) => [endpoint, String(isHealthy), took, error]),
  };
}

export function statusRows(list: readonly AtEndpoint<StatusResponse>[]): Rows {
  return {
    header: [
      "endpoint",
      "ID",
      "version",
      "storage version",
      "db size",
      "in use",
      "percentage not in use",
      "quota",
      "is leader",
      "is learner",
      "raft term",
      "raft index",
      "raft applied index",
      "errors",
      "downgrade target version",
      "downgrade enabled",
    ],
    rows: list.map(({ endpoint, response }) => [
      endpoint,
      (response.header?.member_id ?? 0n).toString(16),
      response.version,
      response.storageVersion,
      formatSize(Number(response.dbSize)),
      formatSize(Number(response.dbSizeInUse)),
      `${response.dbSize === 0n ? 0n : 100n - response.dbSizeInUse * 100n / response.dbSize}%`,
      formatSize(Number(response.dbSizeQuota)),
      String(response.leader === response.header?.member_id),
      String(response.isLearner),
      String(response.raftTerm),
      String(response.raftIndex),
      String(response.raftAppliedIndex),
      response.errors.join(", "),
      response.downgradeInfo?.targetVersion ?? "",
      String(response.downgradeInfo?.enabled ?? false),
    ]),
  };
}

export function hashRows(list: readonly AtEndpoint<HashKVResponse>[]): Rows {
  return {
    header: ["endpoint", "hash", "hash revision"],
    rows: list.map(({ endpoint, response }) => [endpoint, String(response.hash), String(response.hash_revision)]),
  };
}
