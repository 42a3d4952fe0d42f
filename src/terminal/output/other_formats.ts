/** `--write-out=table` and `--write-out=protobuf`. */

import * as messages from "../../client/messages/mod.ts";
import type { Init, ResponseHeader, Schema } from "../../client/messages/mod.ts";
import type { Format, Pieces } from "./responses.ts";
import { hashRows, healthRows, memberRows, type Rows, statusRows } from "./rows.ts";
import { tableText } from "./table.ts";

const table = ({ header, rows }: Rows): Pieces => [tableText(header, rows)];

export const TABLE: Format = {
  memberList: ({ response }) => table(memberRows(response)),
  endpointHealth: (list) => table(healthRows(list)),
  endpointStatus: (list) => table(statusRows(list)),
  endpointHashKv: (list) => table(hashRows(list)),
};

function encoded<Message>(schema: Schema<Message>) {
  return ({ response }: { readonly response: Message }): Pieces => [schema.encode(response as Init<Message>)];
}

/** For most lease responses, etcdctl writes only the bare ResponseHeader message. */
const headerAlone = ({ response }: { readonly response: { readonly header: ResponseHeader | undefined } }): Pieces => [
  messages.ResponseHeader.encode(response.header ?? {}),
];

export const PROTOBUF: Format = {
  get: encoded(messages.RangeResponse),
  put: encoded(messages.PutResponse),
  del: encoded(messages.DeleteRangeResponse),
  txn: encoded(messages.TxnResponse),
  // The fields that Go's client drops are omitted.
  watch: ({ response: { header, events, compact_revision, canceled, created } }) => [
    messages.WatchResponse.encode({ header, events, compact_revision, canceled, created }),
  ],
  grant: headerAlone,
  revoke: encoded(messages.HeaderResponse),
  keepAlive: headerAlone,
  timeToLive: headerAlone,
  leases: headerAlone,
  memberAdd: encoded(messages.MemberAddResponse),
  memberChange: encoded(messages.MemberListResponse),
  memberList: encoded(messages.MemberListResponse),
  alarm: encoded(messages.AlarmResponse),
  moveLeader: encoded(messages.HeaderResponse),
  downgrade: encoded(messages.DowngradeResponse),
  done: encoded(messages.HeaderResponse),
  userGet: encoded(messages.AuthUserGetResponse),
  userList: encoded(messages.AuthUserListResponse),
  roleGet: encoded(messages.AuthRoleGetResponse),
  roleList: encoded(messages.AuthRoleListResponse),
  authStatus: encoded(messages.AuthStatusResponse),
};
