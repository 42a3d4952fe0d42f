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

/** The result of one endpoint's health check. */
export interface Health {
  readonly endpoint: string;
  readonly isHealthy: boolean;
  readonly took: string;
  /** Empty if there was no error. */
  readonly error: string;
}

export interface AtEndpoint<Response> {
  readonly endpoint: string;
  readonly response: Response;
}

/** The input for each kind of output: the server's response, and any other values that the printed text needs. */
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
  /** The result of changing member `id`. `verb` is printed: "removed from", "updated in" or "promoted in". */
  memberChange: { readonly response: MemberListResponse; readonly id: bigint; readonly verb: string };
  memberList: { readonly response: MemberListResponse };

  endpointHealth: readonly Health[];
  endpointStatus: readonly AtEndpoint<StatusResponse>[];
  endpointHashKv: readonly AtEndpoint<HashKVResponse>[];

  alarm: { readonly response: AlarmResponse };
  moveLeader: { readonly response: HeaderResponse; readonly from: bigint; readonly to: bigint };
  downgrade: { readonly response: DowngradeResponse; readonly action: string };

  /** The result of a change to a user or a role, which is shown as just a sentence. */
  done: { readonly response: HeaderResponse; readonly sentence: string };
  userGet: { readonly response: AuthUserGetResponse; readonly name: string };
  userList: { readonly response: AuthUserListResponse };
  roleGet: { readonly response: AuthRoleGetResponse; readonly name: string };
  roleList: { readonly response: AuthRoleListResponse };
  authStatus: { readonly response: AuthStatusResponse };
}

export type Kind = keyof Responses;

/** Pieces of output. Keys and values stay bytes, since they need not be UTF-8. */
export type Pieces = readonly (string | Uint8Array)[];

export interface FormatOptions {
  readonly isHex: boolean;
  /** Makes values readable for people. Undefined: they are printed as they are. */
  readonly decode?: (value: Uint8Array) => string | Uint8Array;
}

/** An output format, with a function for each kind of response that it supports. */
export type Format = { readonly [K in Kind]?: (shown: Responses[K], options: FormatOptions) => Pieces };
