/**
 * Requests to other members outside of Raft. Single lease renewals and TTL queries, promotions and HashKV use etcd's
 * paths, bodies and statuses (frozen), so etcd members respond to them too. All other requests are Keelson's own, and
 * etcd responds to them with 404 (see peer_texts.ts).
 */
import { create, type DescMessage, fromBinary, type MessageShape, toBinary } from "@bufbuild/protobuf";
import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { PEER_CLIENTS_MS_MAX, PEER_STATE_MS_MAX } from "../../base/limits.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { parseObject } from "../../base/text/json_text.ts";
import { LeaseKeepAliveRequestSchema, LeaseKeepAliveResponseSchema } from "../../gen/etcdserverpb/lease_pb.ts";
import {
  ClientsRequestSchema,
  LastRenewalsRequestSchema,
  type LastRenewalsResponse,
  LastRenewalsResponseSchema,
  type MemberClients,
  MemberClientsSchema,
  type MemberSecretUse,
  MemberSecretUseSchema,
  MemberStateSchema,
  RevisionAtRequestSchema,
  type RevisionAtResponse,
  RevisionAtResponseSchema,
  SecretUseRequestSchema,
  SeriesResponseSchema,
  type TopResponse,
  TopResponseSchema,
} from "../../gen/keelson/v1/inspect_pb.ts";
import { LeaseInternalRequestSchema, LeaseInternalResponseSchema } from "../../gen/leasepb/lease_pb.ts";
import { type ClusterMember, idText, membersFromJson } from "../../cluster/membership/mod.ts";
import type { PeerRequest, PeerResponse, Transport } from "../../cluster/peer/mod.ts";
import { NO_MEMBER } from "../../cluster/raft/mod.ts";
import type { LeaseTime } from "../common/mod.ts";
import { hashKvBody, readHashKv } from "./peer_hash.ts";
import { type BatchKind, DAY_QUERY, type Endpoint, ENDPOINTS, PROMOTION_TEXTS } from "./peer_texts.ts";
import { decodeBatch, encodeBatch } from "./lease_batch.ts";
import {
  asOriginReport,
  asPosition,
  type KvHash,
  type OriginReport,
  type PeerHashError,
  type RepairResponse,
  type StatePosition,
} from "../integrity/mod.ts";
import type { Clock } from "../../io/clock.ts";
import { CLAIM_TIMEOUT_MS, ClaimRelay } from "./claim_relay.ts";
import { LedgerExchange } from "./ledger_exchange.ts";
import { WatchRelay } from "./watch_relay.ts";

/** The timeouts for a peer to hash all its data, and to send its database. */
const PEER_REPAIR_MS_MAX = 120_000;
const PEER_DATABASE_MS_MAX = 3_600_000;

/** The timeout for cheap requests, such as those for a peer's `StatePosition` or `OriginReport`. */
const REPORT_TIMEOUT_MS = 5000;

/** The leader's response to a promotion: the members after it, or the reason why it was refused. */
export type PromotionResponse =
  | readonly ClusterMember[]
  | keyof typeof PROMOTION_TEXTS
  | "not_leader"
  | "invalid_auth_token";

export interface PeerClientParts {
  /** The transport to peers; undefined for a member that can never have peers. */
  readonly transport: Transport | undefined;
  readonly memberId: bigint;
  readonly requestTimeoutMs: number;
  readonly clock: Clock;
}

/** Sends requests to peers. No method rejects; most resolve to undefined if the response is missing or invalid. */
export class PeerClient {
  readonly watchRelay: WatchRelay = new WatchRelay((to, body, authorization) =>
    this.#ask(to, { ...ENDPOINTS.changeWatch, authorization }, REPORT_TIMEOUT_MS, body)
  );
  readonly ledgerExchange: LedgerExchange = new LedgerExchange({
    ask: (to) => this.#ask(to, ENDPOINTS.ledger, REPORT_TIMEOUT_MS),
    isConnected: (id) => id !== this.#parts.memberId && this.#parts.transport?.activeSinceMs(id) !== undefined,
  });
  readonly claimRelay: ClaimRelay;
  readonly #parts: PeerClientParts;

  constructor(parts: PeerClientParts) {
    this.#parts = parts;
    this.claimRelay = new ClaimRelay((to, key) => this.#ask(to, ENDPOINTS.claim, CLAIM_TIMEOUT_MS, key), parts.clock);
  }

  /** Asks the leader to renew leases or to report their TTLs. etcd does not support the request. */
  async leaseBatch(
    to: bigint,
    kind: BatchKind,
    ids: readonly bigint[],
  ): Promise<LeaseTime[] | "other_program" | undefined> {
    const response = await this.#ask(to, ENDPOINTS[kind], this.#parts.requestTimeoutMs, encodeBatch(ids));
    if (response?.status === 404) return "other_program";
    const numbers = response?.status === 200 ? decodeBatch(response.body) : undefined;
    if (numbers?.length !== 2 * ids.length) return undefined;
    return ids.map((_, i) => ({ ttl: Number(numbers[2 * i]), grantedTtl: Number(numbers[2 * i + 1]) }));
  }

  /** Asks the leader to renew a lease. */
  async renewLease(to: bigint, ID: bigint): Promise<LeaseTime | undefined> {
    const body = toBinary(LeaseKeepAliveRequestSchema, create(LeaseKeepAliveRequestSchema, { ID }));
    const reply = await this.#ask(to, ENDPOINTS.renewLease, this.#parts.requestTimeoutMs, body);
    if (reply?.status === 404) return { ttl: 0 };
    const response = read(LeaseKeepAliveResponseSchema, reply);
    return response?.ID === ID ? { ttl: Number(response.TTL) } : undefined;
  }

  /** Asks the leader for a lease's remaining TTL in seconds, which is negative if the lease does not exist. */
  async remainingTtl(to: bigint, ID: bigint): Promise<LeaseTime | undefined> {
    const request = create(LeaseInternalRequestSchema, { LeaseTimeToLiveRequest: { ID } });
    const body = toBinary(LeaseInternalRequestSchema, request);
    const reply = await this.#ask(to, ENDPOINTS.timeToLive, this.#parts.requestTimeoutMs, body);
    if (reply?.status === 404) return { ttl: -1 };
    const response = read(LeaseInternalResponseSchema, reply)?.LeaseTimeToLiveResponse;
    return response?.ID === ID ? { ttl: Number(response.TTL), grantedTtl: Number(response.grantedTTL) } : undefined;
  }

  /** Asks the leader to promote a learner, with the caller's token. Returns undefined if a retry may help. */
  async promote(
    to: bigint,
    id: bigint,
    authorization: string | undefined,
    timeoutMs: number,
  ): Promise<PromotionResponse | undefined> {
    const response = await this.#ask(to, { ...withSuffix(ENDPOINTS.promote, `${id}`), authorization }, timeoutMs);
    // This member has already authorized the user, so a 401 has one of two causes. Either the user has a certificate
    // and no token to forward, or the leader does not know the token, as after a restart of etcd.
    if (response?.status === 401) return authorization === undefined ? "not_leader" : "invalid_auth_token";
    if (response?.status === 404) return "member_not_found";
    if (response?.status === 412) return errorIn(PROMOTION_TEXTS, response);
    if (response?.status !== 200) return undefined;
    return attempt(() => membersFromJson(utf8Text(response.body)));
  }

  /** Asks a member for the hash of its revisions up to `revision`. That takes a while for a large store. */
  async hashKv(to: bigint, revision: number): Promise<KvHash | PeerHashError> {
    return readHashKv(await this.#ask(to, ENDPOINTS.hashKv, this.#parts.requestTimeoutMs, hashKvBody(revision)));
  }

  /** Like `hashKv`, but covers all readable rows (`Store.hashRows`). etcd does not support the request. */
  async hashRows(to: bigint, revision: number): Promise<KvHash | PeerHashError | "other_program"> {
    const response = await this.#ask(to, ENDPOINTS.hashRows, PEER_REPAIR_MS_MAX, hashKvBody(revision));
    return response?.status === 404 ? "other_program" : readHashKv(response);
  }

  async position(to: bigint): Promise<StatePosition | undefined> {
    return asPosition(readJson(await this.#ask(to, ENDPOINTS.position, REPORT_TIMEOUT_MS)));
  }

  /**
   * Fetches a peer's report of its initial state and Raft log. With `invites`, the peer fetches this member's report in
   * return. Resolves to "other_program" if the peer runs etcd, and to undefined if the request fails.
   */
  async origin(to: bigint, invites: boolean): Promise<OriginReport | "other_program" | undefined> {
    const body = invites ? utf8(idText(this.#parts.memberId)) : EMPTY_BYTES;
    const response = await this.#ask(to, ENDPOINTS.origin, REPORT_TIMEOUT_MS, body);
    return response?.status === 404 ? "other_program" : asOriginReport(readJson(response));
  }

  /** Tells a member that its data differs from that of the majority. The member verifies that before it responds. */
  async repair(to: bigint): Promise<RepairResponse> {
    const response = await this.#ask(to, ENDPOINTS.repair, PEER_REPAIR_MS_MAX);
    if (response === undefined || response.status === 503) return "unknown";
    return response.status === 200 ? "accepted" : "refused";
  }

  /** Asks a peer to send its database. Returns the database's last log index, or why it did not arrive. */
  async database(to: bigint): Promise<number | string> {
    const response = await this.#ask(to, ENDPOINTS.database, PEER_DATABASE_MS_MAX, utf8(idText(this.#parts.memberId)));
    if (response === undefined) return "it did not respond";
    if (response.status === 404) return "it runs etcd, which cannot send its database for a repair";
    const text = utf8Text(response.body.subarray(0, 200)).trim();
    const index = Number(text);
    return response.status === 200 && Number.isSafeInteger(index) && index > 0 ? index : `it responded "${text}"`;
  }

  /** Asks a member for its state. etcd does not support the request. */
  async state(to: bigint): Promise<MessageShape<typeof MemberStateSchema> | undefined> {
    const response = await this.#ask(to, ENDPOINTS.state, PEER_STATE_MS_MAX);
    const state = read(MemberStateSchema, response);
    return state?.memberId === to ? state : undefined;
  }

  /** Sends this member's capacity report to a peer, and returns the peer's report. */
  capacity(to: bigint, body: Uint8Array): Promise<Uint8Array | "other_program" | undefined> {
    return this.#exchange(to, ENDPOINTS.capacity, body);
  }

  /**
   * Asks a member for the changes to its table of auth tokens. etcd does not know the request.
   */
  tokens(to: bigint, body: Uint8Array): Promise<Uint8Array | "other_program" | undefined> {
    return this.#exchange(to, ENDPOINTS.tokens, body);
  }

  async #exchange(to: bigint, at: Endpoint, body: Uint8Array): Promise<Uint8Array | "other_program" | undefined> {
    const response = await this.#ask(to, at, PEER_STATE_MS_MAX, body);
    if (response?.status === 404) return "other_program";
    return response?.status === 200 ? response.body : undefined;
  }

  /** Asks a member for its metric series of the last hour, or of the last day. */
  async series(to: bigint, isDay: boolean): Promise<MessageShape<typeof SeriesResponseSchema> | undefined> {
    const endpoint = withSuffix(ENDPOINTS.series, isDay ? DAY_QUERY : "");
    return read(SeriesResponseSchema, await this.#ask(to, endpoint, PEER_STATE_MS_MAX));
  }

  /** Asks a member to measure the load of its clients, which takes it `windowMs`. */
  async load(to: bigint, windowMs: number, isByAddress: boolean): Promise<TopResponse | undefined> {
    const endpoint = isByAddress ? ENDPOINTS.loadByAddress : ENDPOINTS.load;
    return read(TopResponseSchema, await this.#ask(to, endpoint, windowMs + PEER_STATE_MS_MAX));
  }

  /** Asks a member for its clients. It may first have to wait for one of its threads. */
  async clients(to: bigint, filter: string): Promise<MemberClients | undefined> {
    const body = toBinary(ClientsRequestSchema, create(ClientsRequestSchema, { filter }));
    return read(MemberClientsSchema, await this.#ask(to, ENDPOINTS.clients, PEER_CLIENTS_MS_MAX, body));
  }

  /** Asks a member which of its clients have last renewed some leases. */
  async lastRenewals(to: bigint, ids: bigint[]): Promise<LastRenewalsResponse | undefined> {
    const body = toBinary(LastRenewalsRequestSchema, create(LastRenewalsRequestSchema, { ids }));
    return read(LastRenewalsResponseSchema, await this.#ask(to, ENDPOINTS.lastRenewals, PEER_STATE_MS_MAX, body));
  }

  /** Asks a member for its secrets and recent clients. It may first have to wait for one of its threads. */
  async secretUse(to: bigint, ca: string): Promise<MemberSecretUse | undefined> {
    const body = toBinary(SecretUseRequestSchema, create(SecretUseRequestSchema, { ca }));
    const response = await this.#ask(to, ENDPOINTS.secretUse, PEER_CLIENTS_MS_MAX, body);
    return read(MemberSecretUseSchema, response);
  }

  /** Asks a member for the revisions that it has recorded around a time in milliseconds since 1970. */
  async revisionAt(to: bigint, ms: number): Promise<RevisionAtResponse | undefined> {
    const body = toBinary(RevisionAtRequestSchema, create(RevisionAtRequestSchema, { timeMs: BigInt(ms) }));
    return read(RevisionAtResponseSchema, await this.#ask(to, ENDPOINTS.revisionAt, PEER_STATE_MS_MAX, body));
  }

  #ask(
    to: bigint,
    head: Omit<PeerRequest, "body">,
    timeoutMs: number,
    body: Uint8Array = EMPTY_BYTES,
  ): Promise<PeerResponse | undefined> {
    const { transport, memberId } = this.#parts;
    if (transport === undefined || to === NO_MEMBER || to === memberId) return Promise.resolve(undefined);
    return transport.ask(to, { ...head, body }, timeoutMs);
  }
}

function withSuffix(endpoint: Endpoint, suffix: string): Endpoint {
  return { ...endpoint, path: endpoint.path + suffix };
}

function read<Desc extends DescMessage>(
  schema: Desc,
  response: PeerResponse | undefined,
): MessageShape<Desc> | undefined {
  if (response?.status !== 200) return undefined;
  return attempt(() => fromBinary(schema, response.body));
}

function readJson(response: PeerResponse | undefined): Record<string, unknown> | undefined {
  return response?.status === 200 ? parseObject(utf8Text(response.body)) : undefined;
}

/** Distinguishes errors that share a status code by the text in the response's body. */
function errorIn<E extends string>(texts: Readonly<Record<E, string>>, { body }: PeerResponse): E | undefined {
  const text = utf8Text(body);
  return (Object.keys(texts) as E[]).find((error) => text.includes(texts[error]));
}
