/** `--write-out=json`: writes messages as Go does, with exact 64-bit numbers and without zero values. */

import { base64 } from "../../base/bytes.ts";
import { jsonString } from "../../base/text/go_syntax.ts";
import * as messages from "../../client/messages/mod.ts";
import type { Schema } from "../../client/messages/mod.ts";
import type { AtEndpoint, Format, Kind, Responses } from "./responses.ts";

/** Returns a message's fields as JSON `"name":value` strings. */
function members(schema: Schema<unknown>, message: unknown): string[] {
  const written: string[] = [];
  for (const [name, field] of schema.fields) {
    const value = (message as Record<string, unknown>)[name];
    const one = (value: unknown): string => {
      if (field.schema !== undefined) return json(field.schema(), value);
      if (value instanceof Uint8Array) return `"${base64(value)}"`;
      return typeof value === "string" ? jsonString(value) : String(value);
    };
    if (Array.isArray(value)) {
      if (value.length > 0) written.push(`"${name}":[${value.map(one).join(",")}]`);
    } else if (!isEmpty(value)) {
      written.push(`"${name}":${one(value)}`);
    }
  }
  return written;
}

function json(schema: Schema<unknown>, message: unknown): string {
  return `{${members(schema, message).join(",")}}`;
}

function isEmpty(value: unknown): boolean {
  return value === undefined || value === 0 || value === 0n || value === false || value === "" ||
    (value instanceof Uint8Array && value.length === 0);
}

function list<Item>(items: readonly Item[], one: (item: Item) => string): string {
  return items.length === 0 ? "null" : `[${items.map(one).join(",")}]`;
}

function plain<K extends Kind>(schema: Schema<unknown>) {
  return (shown: Responses[K]): string[] => [`${json(schema, (shown as { response: unknown }).response)}\n`];
}

/** Go's client has its own structs for lease responses, which embed the header's fields at the top level. */
function withHeader(header: messages.ResponseHeader | undefined, ...own: string[]): string[] {
  const shown = header === undefined ? [] : members(messages.ResponseHeader, header);
  return [`{${[...shown, ...own].join(",")}}\n`];
}

function txnJson({ header, succeeded, responses }: messages.TxnResponse): string {
  const one = (response: messages.ResponseOp): string => {
    const inner = response.response_txn === undefined
      ? json(messages.ResponseOp, response)
      : `{"response_txn":${txnJson(response.response_txn)}}`;
    return `{"Response":${inner}}`;
  };
  return `{${
    [
      header === undefined ? [] : `"header":${json(messages.ResponseHeader, header)}`,
      succeeded ? `"succeeded":true` : [],
      responses.length === 0 ? [] : `"responses":[${responses.map(one).join(",")}]`,
    ].flat().join(",")
  }}`;
}

/** With --hex, IDs are hexadecimal strings, but only in responses about members. */
function hexMembers(header: messages.ResponseHeader | undefined, own: string[]): string[] {
  const { cluster_id = 0n, member_id = 0n, revision = 0n, raft_term = 0n } = header ?? {};
  const fields = [
    `"cluster_id":"${cluster_id.toString(16)}"`,
    `"member_id":"${member_id.toString(16)}"`,
    revision === 0n ? [] : `"revision":${revision}`,
    raft_term === 0n ? [] : `"raft_term":${raft_term}`,
  ].flat();
  return [`{"header":{${fields.join(",")}},${own.join(",")}}\n`];
}

function hexMember(member: messages.Member): string {
  return `{${[`"ID":"${member.ID.toString(16)}"`, ...members(messages.Member, { ...member, ID: 0n })].join(",")}}`;
}

function membersShown(response: messages.MemberListResponse, isHex: boolean): string[] {
  if (!isHex) return [`${json(messages.MemberListResponse, response)}\n`];
  return hexMembers(response.header, [`"members":[${response.members.map(hexMember).join(",")}]`]);
}

/** Prints the response of each endpoint under `name`. */
function byEndpoint(name: string, schema: Schema<unknown>): (all: readonly AtEndpoint<unknown>[]) => string[] {
  const one = ({ endpoint, response }: AtEndpoint<unknown>): string =>
    `{"Endpoint":${jsonString(endpoint)},"${name}":${json(schema, response)}}`;
  return (all) => [`${list(all, one)}\n`];
}

export const JSON_FORMAT: Format = {
  get: plain<"get">(messages.RangeResponse),
  put: plain<"put">(messages.PutResponse),
  del: plain<"del">(messages.DeleteRangeResponse),
  txn: ({ response }) => [`${txnJson(response)}\n`],
  watch: ({ response: { header, events, compact_revision, canceled, created, cancel_reason } }) => [
    `{"Header":${header === undefined ? "null" : json(messages.ResponseHeader, header)},` +
    `"Events":${list(events, (event) => json(messages.Event, event))},` +
    `"CompactRevision":${compact_revision},"Canceled":${canceled},"Created":${created},` +
    `"CancelReason":${jsonString(cancel_reason)}}\n`,
  ],

  grant: ({ response: { header, ID, TTL, error } }) =>
    withHeader(header, `"ID":${ID}`, `"TTL":${TTL}`, `"Error":${jsonString(error)}`),
  revoke: plain<"revoke">(messages.HeaderResponse),
  keepAlive: ({ response: { header, ID, TTL } }) => withHeader(header, `"ID":${ID}`, `"TTL":${TTL}`),
  timeToLive: ({ response: { header, ID, TTL, grantedTTL, keys } }) =>
    withHeader(
      header,
      `"id":${ID}`,
      `"ttl":${TTL}`,
      `"granted-ttl":${grantedTTL}`,
      `"keys":${list(keys, (key) => `"${base64(key)}"`)}`,
    ),
  leases: ({ response: { header, leases } }) =>
    withHeader(header, `"leases":[${leases.map(({ ID }) => `{"id":${ID}}`).join(",")}]`),

  memberAdd: ({ response }, { isHex }) =>
    isHex
      ? hexMembers(response.header, [
        `"member":${hexMember(response.member!)}`,
        `"members":[${response.members.map(hexMember).join(",")}]`,
      ])
      : [`${json(messages.MemberAddResponse, response)}\n`],
  memberChange: ({ response }, { isHex }) => membersShown(response, isHex),
  memberList: ({ response }, { isHex }) => membersShown(response, isHex),

  endpointHealth: (all) => [
    `${
      list(all, ({ endpoint, isHealthy, took, error }) =>
        `{"endpoint":${jsonString(endpoint)},"health":${isHealthy},"took":${jsonString(took)}` +
        `${error === "" ? "" : `,"error":${jsonString(error)}`}}`)
    }\n`,
  ],
  endpointStatus: byEndpoint("Status", messages.StatusResponse),
  endpointHashKv: byEndpoint("HashKV", messages.HashKVResponse),
  alarm: plain<"alarm">(messages.AlarmResponse),
  moveLeader: plain<"moveLeader">(messages.HeaderResponse),
  downgrade: plain<"downgrade">(messages.DowngradeResponse),

  done: plain<"done">(messages.HeaderResponse),
  userGet: plain<"userGet">(messages.AuthUserGetResponse),
  userList: plain<"userList">(messages.AuthUserListResponse),
  roleGet: plain<"roleGet">(messages.AuthRoleGetResponse),
  roleList: plain<"roleList">(messages.AuthRoleListResponse),
  authStatus: plain<"authStatus">(messages.AuthStatusResponse),
};
