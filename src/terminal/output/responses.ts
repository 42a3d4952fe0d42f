import type {
  AlarmResponse,
  AuthRoleGetResponse,
  AuthRoleListResponse,
  AuthStatusResponse,
  AuthUserGetResponse,
  AuthUserListResponse,
  DeleteRangeResponse,
  DowngradeResponse,
  HashKVResponse,
  HeaderResponse,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseTimeToLiveResponse,
  MemberAddResponse,
  MemberListResponse,
  PutResponse,
  RangeResponse,
  StatusResponse,
  TxnResponse,
  WatchResponse,
} from "../../client/messages/mod.ts";

/** How one endpoint is. */
export interface Health {
  readonly endpoint: string;
  readonly isHealthy: boolean;
  readonly took: string;
  /** Empty: nothing is wrong. */
  readonly error: string;
}

export interface AtEndpoint<Response> {
  readonly endpoint: string;
  readonly response: Response;
}

/** What commands print: a response of the server, with what the sentence about it needs beside. */
export interface Responses {
  get: { readonly response: RangeResponse; readonly isValueOnly?: boolean };
  put: { readonly response: PutResponse };
  del: { readonly response: DeleteRangeResponse };
  txn: { readonly response: TxnResponse };
  watch: { readonly response: WatchResponse };

  grant: { readonly response: LeaseGrantResponse };
  revoke: { readonly response: HeaderResponse; readonly id: bigint };
  keepAlive: { readonly response: LeaseKeepAliveResponse };
  timeToLive: { readonly response: LeaseTimeToLiveResponse; readonly hasKeys: boolean };
  leases: { readonly response: LeaseLeasesResponse };

  memberAdd: { readonly response: MemberAddResponse };
  /** `verb`: "removed from", "updated in", "promoted in". */
  memberChange: { readonly response: MemberListResponse; readonly id: bigint; readonly verb: string };
  memberList: { readonly response: MemberListResponse };

  endpointHealth: readonly Health[];
  endpointStatus: readonly AtEndpoint<StatusResponse>[];
  endpointHashKv: readonly AtEndpoint<HashKVResponse>[];

  alarm: { readonly response: AlarmResponse };
  moveLeader: { readonly response: HeaderResponse; readonly from: bigint; readonly to: bigint };
  downgrade: { readonly response: DowngradeResponse; readonly action: string };

  /** Of users and roles: nothing to show but a sentence. */
  done: { readonly response: HeaderResponse; readonly sentence: string; readonly hasFields: boolean };
  userGet: { readonly response: AuthUserGetResponse; readonly name: string };
  userList: { readonly response: AuthUserListResponse };
  roleGet: { readonly response: AuthRoleGetResponse; readonly name: string };
  roleList: { readonly response: AuthRoleListResponse };
  authStatus: { readonly response: AuthStatusResponse };
}

export type Kind = keyof Responses;

/** Keys and values may be no text. */
export type Pieces = readonly (string | Uint8Array)[];

export interface FormatOptions {
  readonly isHex: boolean;
  /** Makes values readable for people. Undefined: they are printed as they are. */
  readonly decode?: (value: Uint8Array) => string | Uint8Array;
}

/** One form of output: what it can show. */
export type Format = { readonly [K in Kind]?: (shown: Responses[K], options: FormatOptions) => Pieces };
