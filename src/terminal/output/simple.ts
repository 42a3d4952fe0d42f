/** `--write-out=simple`: lines for people. Scripts also depend on their exact text. */

import { bytesFromLatin1, latin1, utf8Text } from "../../base/bytes.ts";
import { escaped } from "../../base/text/key_text.ts";
import type { KeyValue, Permission } from "../../client/messages/mod.ts";
import { prefixEnd } from "../../client/mod.ts";
import { leaseIdText } from "./go_text.ts";
import type { Format, FormatOptions, Pieces } from "./responses.ts";
import { hashRows, memberRows, type Rows, statusRows } from "./rows.ts";

const EVENT_TYPES = ["PUT", "DELETE"];
const ALARMS = ["NONE", "NOSPACE", "CORRUPT"];
const READ = 0;
const WRITE = 1;

function entry({ key, value }: KeyValue, { isHex, decode }: FormatOptions, isValueOnly = false): Pieces {
  const shownValue = isHex ? escaped(value) : decode?.(value) ?? value;
  if (isValueOnly) return [shownValue, "\n"];
  // On a terminal, line breaks in a key are escaped, since readers take each line for a key or a value.
  const shownKey = isHex ? escaped(key) : decode === undefined ? key : oneLine(key);
  return [shownKey, "\n", shownValue, "\n"];
}

function oneLine(key: Uint8Array): Uint8Array {
  return key.includes(0x0a) ? bytesFromLatin1(latin1(key).replaceAll("\n", "\\x0a")) : key;
}

/** Formats an ID like Go's %16x, padded with spaces instead of zeros. */
function memberId(id: bigint | undefined): string {
  return (id ?? 0n).toString(16).padStart(16);
}

function commaRows({ rows }: Rows): Pieces {
  return rows.map((row) => `${row.join(", ")}\n`);
}

export const SIMPLE: Format = {
  get: ({ response, isValueOnly }, options) => response.kvs.flatMap((kv) => entry(kv, options, isValueOnly)),
  put: ({ response: { prev_kv } }, options) => ["OK\n", ...prev_kv === undefined ? [] : entry(prev_kv, options)],
  del: ({ response }, options) => [`${response.deleted}\n`, ...response.prev_kvs.flatMap((kv) => entry(kv, options))],
  txn: ({ response: { succeeded, responses } }, options) => [
    succeeded ? "SUCCESS\n" : "FAILURE\n",
    ...responses.flatMap(({ response_range: range, response_put: put, response_delete_range: deleted }) => [
      "\n",
      ...range !== undefined
        ? SIMPLE.get!({ response: range }, options)
        : put !== undefined
        ? SIMPLE.put!({ response: put }, options)
        : deleted !== undefined
        ? SIMPLE.del!({ response: deleted }, options)
        : [],
    ]),
  ],
  watch: ({ response }, options) =>
    response.events.flatMap(({ type, kv, prev_kv }) => [
      `${EVENT_TYPES[type]}\n`,
      ...prev_kv === undefined ? [] : entry(prev_kv, options),
      ...entry(kv!, options),
    ]),

  grant: ({ response: { ID, TTL } }) => [`lease ${leaseIdText(ID)} granted with TTL(${TTL}s)\n`],
  revoke: ({ id }) => [`lease ${leaseIdText(id)} revoked\n`],
  keepAlive: ({ response: { ID, TTL } }) => [`lease ${leaseIdText(ID)} keepalived with TTL(${TTL})\n`],
  timeToLive: ({ response: { ID, TTL, grantedTTL, keys }, hasKeys }) => {
    if (grantedTTL === 0n && TTL === -1n) return [`lease ${leaseIdText(ID)} already expired\n`];
    const text = `lease ${leaseIdText(ID)} granted with TTL(${grantedTTL}s), remaining(${TTL}s)`;
    if (!hasKeys) return [`${text}\n`];
    return [`${text}, attached keys([`, ...keys.flatMap((key, index) => index === 0 ? [key] : [" ", key]), "])\n"];
  },
  leases: ({ response: { leases } }) => [
    `found ${leases.length} leases\n`,
    ...leases.map(({ ID }) => `${leaseIdText(ID)}\n`),
  ],

  memberAdd: ({ response: { header, member } }) => [
    `Member ${memberId(member?.ID)} added${member?.isLearner ? " as learner " : " "}` +
    `to cluster ${memberId(header?.cluster_id)}\n`,
  ],
  memberChange: ({ response, id, verb }) => [
    `Member ${memberId(id)} ${verb} cluster ${memberId(response.header?.cluster_id)}\n`,
  ],
  memberList: ({ response }) => commaRows(memberRows(response)),

  // Unhealthy endpoints are reported separately, on standard error.
  endpointHealth: (list) =>
    list.filter(({ error }) => error === "").map(({ endpoint, took }) =>
      `${endpoint} is healthy: successfully committed proposal: took = ${took}\n`
    ),
  endpointStatus: (list) => commaRows(statusRows(list)),
  endpointHashKv: (list) => commaRows(hashRows(list)),

  alarm: ({ response: { alarms } }) =>
    alarms.map(({ memberID, alarm }) =>
      `${
        [memberID === 0n ? [] : `memberID:${memberID}`, alarm === 0 ? [] : `alarm:${ALARMS[alarm]}`].flat().join(" ")
      }\n`
    ),
  moveLeader: ({ from, to }) => [`Leadership transferred from ${from.toString(16)} to ${to.toString(16)}\n`],
  downgrade: ({ response, action }) => [`Downgrade ${action} success, cluster version ${response.version}\n`],

  done: ({ sentence }) => [`${sentence}\n`],
  userGet: ({ response, name }) => [`User: ${name}\nRoles:${response.roles.map((role) => ` ${role}`).join("")}\n`],
  userList: ({ response }) => response.users.map((user) => `${user}\n`),
  roleList: ({ response }) => response.roles.map((role) => `${role}\n`),
  roleGet({ response: { perm }, name }) {
    const isAll = name === "root" && perm.length === 0;
    const lines = (without: number) =>
      isAll ? ["\t[, <open ended>\n"] : perm.filter(({ permType }) => permType !== without).flatMap(permission);
    return [`Role ${name}\nKV Read:\n`, ...lines(WRITE), "KV Write:\n", ...lines(READ)];
  },
  authStatus: ({ response: { enabled, authRevision } }) => [
    `Authentication Status: ${enabled}\nAuthRevision: ${authRevision}\n`,
  ],
};

function permission({ key, range_end: end }: Permission): Pieces {
  if (end.length === 0) return ["\t", key, "\n"];
  const isOpen = end.length === 1 && end[0] === 0;
  const isPrefix = key.length > 0 && utf8Text(prefixEnd(key)) === utf8Text(end);
  return [
    ...["\t[", key, ", "],
    ...isOpen ? ["<open ended>"] : [end, ")"],
    ...isPrefix ? [" (prefix ", key, ")"] : [],
    "\n",
  ];
}
