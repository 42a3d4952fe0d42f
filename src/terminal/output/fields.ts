/** `--write-out=fields`: a line for each field, `"Name" : value`. */

import { goQuoted } from "../../base/text/go_syntax.ts";
import type { KeyValue, ResponseHeader } from "../../client/messages/mod.ts";
import { leaseIdText, quotedText } from "./go_text.ts";
import type { Format, FormatOptions } from "./responses.ts";

type Line = readonly [name: string, value: unknown];

function text(lines: readonly (Line | undefined)[]): string[] {
  return lines.map((line) => line === undefined ? "\n" : `"${line[0]}" : ${line[1]}\n`);
}

const EVENT_TYPES = ["PUT", "DELETE"];
const ALARMS = ["NONE", "NOSPACE", "CORRUPT"];
const PERMISSIONS = ["READ", "WRITE", "READWRITE"];

function memberId(id: bigint, { isHex }: FormatOptions): string {
  return isHex ? id.toString(16) : String(id);
}

function leaseId(id: bigint, { isHex }: FormatOptions): string {
  return isHex ? leaseIdText(id) : String(id);
}

function headerLines(header: ResponseHeader | undefined, options: FormatOptions): Line[] {
  const { cluster_id = 0n, member_id = 0n, revision = 0n, raft_term = 0n } = header ?? {};
  return [
    ["ClusterID", memberId(cluster_id, options)],
    ["MemberID", memberId(member_id, options)],
    ...revision > 0n ? [["Revision", revision] as const] : [],
    ["RaftTerm", raft_term],
  ];
}

function entryLines(prefix: string, kv: KeyValue, options: FormatOptions): Line[] {
  return [
    [`${prefix}Key`, goQuoted(kv.key)],
    [`${prefix}CreateRevision`, kv.create_revision],
    [`${prefix}ModRevision`, kv.mod_revision],
    [`${prefix}Version`, kv.version],
    [`${prefix}Value`, goQuoted(kv.value)],
    [`${prefix}Lease`, leaseId(kv.lease, options)],
  ];
}

export const FIELDS: Format = {
  get: ({ response: { header, kvs, more, count } }, options) =>
    text([
      ...headerLines(header, options),
      ...kvs.flatMap((kv) => entryLines("", kv, options)),
      ["More", more],
      ["Count", count],
    ]),
  put: ({ response: { header, prev_kv } }, options) =>
    text([...headerLines(header, options), ...prev_kv === undefined ? [] : entryLines("Prev", prev_kv, options)]),
  del: ({ response: { header, deleted, prev_kvs } }, options) =>
    text([
      ...headerLines(header, options),
      ["Deleted", deleted],
      ...prev_kvs.flatMap((kv) => entryLines("Prev", kv, options)),
    ]),
  txn: ({ response: { header, succeeded, responses } }, options) => [
    ...text([...headerLines(header, options), ["Succeeded", succeeded]]),
    ...responses.flatMap(({ response_range: range, response_put: put, response_delete_range: deleted }) =>
      range !== undefined
        ? FIELDS.get!({ response: range }, options)
        : put !== undefined
        ? FIELDS.put!({ response: put }, options)
        : deleted !== undefined
        ? FIELDS.del!({ response: deleted }, options)
        : []
    ),
  ],
  watch: ({ response: { header, events } }, options) =>
    text([
      ...headerLines(header, options),
      ...events.flatMap(({ type, kv, prev_kv }): Line[] => [
        ["Type", EVENT_TYPES[type]],
        ...prev_kv === undefined ? [] : entryLines("Prev", prev_kv, options),
        ...entryLines("", kv!, options),
      ]),
    ]),

  grant: ({ response: { header, ID, TTL } }, options) =>
    text([...headerLines(header, options), ["ID", leaseId(ID, options)], ["TTL", TTL]]),
  revoke: ({ response: { header } }, options) => text(headerLines(header, options)),
  keepAlive: ({ response: { header, ID, TTL } }, options) =>
    text([...headerLines(header, options), ["ID", leaseId(ID, options)], ["TTL", TTL]]),
  timeToLive: ({ response: { header, ID, TTL, grantedTTL, keys } }, options) =>
    text([
      ...headerLines(header, options),
      ["ID", leaseId(ID, options)],
      ["TTL", TTL],
      ["GrantedTTL", grantedTTL],
      ...keys.map((key): Line => ["Key", goQuoted(key)]),
    ]),
  leases: ({ response: { header, leases } }, options) =>
    text([...headerLines(header, options), ...leases.map(({ ID }): Line => ["ID", leaseId(ID, options)])]),

  memberList: ({ response: { header, members } }, options) =>
    text([
      ...headerLines(header, options),
      ...members.flatMap(({ ID, name, peerURLs, clientURLs, isLearner }): (Line | undefined)[] => [
        ["ID", memberId(ID, options)],
        ["Name", quotedText(name)],
        ...peerURLs.map((url): Line => ["PeerURL", quotedText(url)]),
        ...clientURLs.map((url): Line => ["ClientURL", quotedText(url)]),
        ["IsLearner", isLearner],
        undefined,
      ]),
    ]),

  endpointHealth: (list) =>
    text(list.flatMap(({ endpoint, isHealthy, took, error }): (Line | undefined)[] => [
      ["Endpoint", quotedText(endpoint)],
      ["Health", isHealthy],
      ["Took", took],
      ["Error", error],
      undefined,
    ])),
  endpointStatus: (list, options) =>
    text(list.flatMap(({ endpoint, response }): (Line | undefined)[] => [
      ...headerLines(response.header, options),
      ["Version", quotedText(response.version)],
      ["StorageVersion", quotedText(response.storageVersion)],
      ["DBSize", response.dbSize],
      ["DBSizeInUse", response.dbSizeInUse],
      ["DBSizeQuota", response.dbSizeQuota],
      ["Leader", response.leader],
      ["IsLearner", response.isLearner],
      ["RaftIndex", response.raftIndex],
      ["RaftAppliedIndex", response.raftAppliedIndex],
      ["Errors", `[${response.errors.join(" ")}]`],
      ["Endpoint", quotedText(endpoint)],
      ["DowngradeTargetVersion", quotedText(response.downgradeInfo?.targetVersion ?? "")],
      ["DowngradeEnabled", response.downgradeInfo?.enabled ?? false],
      undefined,
    ])),
  endpointHashKv: (list, options) =>
    text(list.flatMap(({ endpoint, response }): (Line | undefined)[] => [
      ...headerLines(response.header, options),
      ["Endpoint", quotedText(endpoint)],
      ["Hash", response.hash],
      ["HashRevision", response.hash_revision],
      undefined,
    ])),

  alarm: ({ response: { header, alarms } }, options) =>
    text([
      ...headerLines(header, options),
      ...alarms.flatMap(({ memberID, alarm }): (Line | undefined)[] => [
        ["MemberID", memberId(memberID, options)],
        ["AlarmType", ALARMS[alarm]],
        undefined,
      ]),
    ]),

  done: ({ response: { header } }, options) => text(headerLines(header, options)),
  roleGet: ({ response: { header, perm } }, options) => [
    ...text(headerLines(header, options)),
    // The PermType line has two spaces after its colon, as in etcdctl.
    ...perm.flatMap(({ permType, key, range_end }) => [
      `"PermType" :  ${PERMISSIONS[permType]}\n`,
      ...text([["Key", goQuoted(key)], ["RangeEnd", goQuoted(range_end)]]),
    ]),
  ],
  roleList: ({ response: { header, roles } }, options) => [
    ...text(headerLines(header, options)),
    `"Roles" :${roles.map((role) => ` ${quotedText(role)}`).join("")}\n`,
  ],
};
