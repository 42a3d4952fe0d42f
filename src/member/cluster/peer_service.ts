/**
 * Responds to requests on the peer port outside of Raft. etcd's paths have etcd's statuses, types and bodies (frozen),
 * except where a comment names a difference. The paths under /keelson are Keelson's own.
 */
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { parseInteger } from "../../base/text/scalars.ts";
import { ETCD_VERSION } from "../../base/version.ts";
import { LeaseKeepAliveRequestSchema, LeaseKeepAliveResponseSchema } from "../../gen/etcdserverpb/lease_pb.ts";
import { LeaseInternalRequestSchema, LeaseInternalResponseSchema } from "../../gen/leasepb/lease_pb.ts";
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
import { idFromText, membersJson } from "../../cluster/membership/mod.ts";
import type { PeerRequest, PeerResponse } from "../../cluster/peer/mod.ts";
import type { KvHashSettle, OriginReport, RepairResponse, StatePosition } from "../integrity/mod.ts";
import { type Common, type LeaseTime, MEMBER_ERROR_TEXTS } from "../common/mod.ts";
import type { ReconfigurationSettle } from "./reconfiguration.ts";
import { serveHashKv } from "./peer_hash.ts";
import {
  type BatchKind,
  BYTES_TYPE,
  DAY_QUERY,
  ENDPOINTS,
  get,
  JSON_TYPE,
  LEASE_TEXTS,
  PROMOTION_TEXTS,
  PROTOBUF_TYPE,
  textResponse,
} from "./peer_texts.ts";
import { decodeBatch, encodeBatch } from "./lease_batch.ts";

/** The maximum body size of a lease request (etcd's limit). A larger one is rejected with 413. */
const LEASE_REQUEST_SIZE_MAX = 64 * 1024;
/**
 * Maximum concurrent peer requests whose cost grows with the stored data (hashes, the keys of a lease). Further ones
 * get 503, and the peer either retries or does without this member's response.
 */
export const LONG_REQUESTS_MAX = 16;
/** Keys of a lease copied into a response in one step. */
export const LEASE_KEYS_PER_STEP = 2048;

export interface PeerServiceParts
  extends Pick<Common, "linearizableRead" | "runJob" | "membership" | "keyspace" | "nowMs" | "impairments"> {
  /**
   * Renews a lease for a peer. Returns its TTL, 0 if it does not exist, or undefined if this member is not the leader.
   */
  readonly renewLease: (id: bigint) => Promise<number | undefined>;
  /** Serves a peer's batch of lease renewals or TTL queries. Resolves to undefined if this member is not the leader. */
  readonly serveBatch: (kind: BatchKind, ids: readonly bigint[]) => Promise<LeaseTime[] | undefined>;
  /**
   * Waits until a lease's TTL may be read: all committed entries are applied and, if this member leads, a quorum has
   * confirmed its leadership. Resolves to undefined then, or to the reason for a failure.
   */
  readonly whenQueryable: () => Promise<"not_leader" | "timeout" | undefined>;
  /** Whether the token is that of an administrator; undefined: that could not be found out. */
  readonly isAdministrator: (token: string | undefined) => Promise<boolean | undefined>;
  readonly promote: (id: bigint, token: string | undefined, settle: ReconfigurationSettle) => void;
  readonly hashKv: (revision: number, settle: KvHashSettle) => void;
  /** Like `hashKv`, but covers all readable rows (`Store.hashRows`). */
  readonly hashRows: (revision: number, settle: KvHashSettle) => void;
  readonly position: () => Promise<StatePosition>;
  /**
   * Returns the report of this member's initial state and Raft log. If `inviter` is set, this member also fetches that
   * peer's report.
   */
  readonly origin: (inviter: bigint | undefined) => OriginReport;
  /** Handles a peer's report that this member's data differs. */
  readonly repair: () => Promise<RepairResponse>;
  /**
   * Sends the database to a peer that has requested it for a repair. Resolves to the database's last log index, or to
   * undefined if the transfer failed.
   */
  readonly sendDatabase: (to: bigint) => Promise<number | undefined>;
  /** Returns the schema version, or "" while it is unknown. */
  readonly storageVersion: () => string;
  /** Returns this member's state for status reports. */
  readonly state: () => MessageShape<typeof MemberStateSchema>;
  readonly series: (isDay: boolean) => MessageInitShape<typeof SeriesResponseSchema>;
  readonly load: (isByAddress: boolean) => Promise<TopResponse>;
  readonly clients: (filter: string) => Promise<MemberClients>;
  readonly lastRenewals: (ids: readonly bigint[]) => LastRenewalsResponse;
  readonly secretUse: (ca: string) => Promise<MemberSecretUse>;
  readonly revisionAt: (ms: number) => RevisionAtResponse;
  /** Takes a peer's report of its capacity, and returns this member's. */
  readonly capacity: (report: Uint8Array) => Uint8Array;
  /** Returns the changes to the table of auth tokens that a peer asks for. */
  readonly tokens: (request: Uint8Array) => Uint8Array;
  readonly changeWatch: Handler;
  readonly claim: Handler;
  readonly ledger: Handler;
}

const REPAIR_STATUSES: Readonly<Record<RepairResponse, number>> = { accepted: 200, refused: 409, unknown: 503 };
const IN_QUARANTINE: PeerResponse = textResponse(503, "this member is in quarantine");

type Handler = (request: PeerRequest) => PeerResponse | Promise<PeerResponse>;

/** The served endpoints include those of etcd that `PeerClient` does not call. */
const SERVED = {
  ...ENDPOINTS,
  members: get("/members"),
  version: get("/version"),
  downgradeEnabled: get("/downgrade/enabled"),
};
type Name = keyof typeof SERVED;
const NAMES_BY_PATH = new Map(Object.entries(SERVED).map(([name, { path }]) => [path, name as Name]));

export class PeerService {
  readonly #parts: PeerServiceParts;
  readonly #handlers: Readonly<Record<Name, Handler>>;
  /** Number of requests in progress whose work grows with the size of the store. */
  #longCount = 0;

  constructor(parts: PeerServiceParts) {
    this.#parts = parts;
    const position = async () => jsonResponse(JSON.stringify(await parts.position()));
    this.#handlers = {
      members: () => jsonResponse(`${membersJson(parts.membership.list())}\n`),
      version: () => this.#version(),
      downgradeEnabled: () => this.#downgradeEnabled(),
      promote: (request) => this.#promote(request),
      hashKv: (request) => this.#serveData(() => serveHashKv(request, parts.hashKv)),
      hashRows: (request) => this.#serveData(() => serveHashKv(request, parts.hashRows)),
      position: () => this.#serveData(position),
      origin: ({ body }) => jsonResponse(JSON.stringify(parts.origin(idFromText(utf8Text(body))))),
      // Concurrent repair requests share one comparison, so their number needs no limit.
      repair: () => this.#repair(),
      database: (request) => this.#serveData(() => this.#sendDatabase(request)),
      state: () => protobufResponse(MemberStateSchema, this.#parts.state()),
      series: ({ path }) => protobufResponse(SeriesResponseSchema, parts.series(path.endsWith(DAY_QUERY))),
      load: async () => protobufResponse(TopResponseSchema, await parts.load(false)),
      loadByAddress: async () => protobufResponse(TopResponseSchema, await parts.load(true)),
      clients: (request) => this.#clients(request),
      lastRenewals: (request) => this.#lastRenewals(request),
      secretUse: (request) => this.#secretUse(request),
      revisionAt: (request) => this.#revisionAt(request),
      capacity: ({ body }) => ({ status: 200, contentType: JSON_TYPE, body: parts.capacity(body) }),
      tokens: (request) => this.#tokens(request),
      changeWatch: parts.changeWatch,
      claim: parts.claim,
      ledger: parts.ledger,
      renewal: (request) => this.#serveBatch("renewal", request),
      query: (request) => this.#serveBatch("query", request),
      renewLease: (request) => this.#renewLease(request),
      timeToLive: (request) => this.#timeToLive(request),
    };
  }

  async respond(request: PeerRequest): Promise<PeerResponse> {
    const path = pathOf(request);
    const name = path.startsWith(SERVED.promote.path) ? "promote" : NAMES_BY_PATH.get(path);
    if (name === undefined) return textResponse(404, "404 page not found");
    if (SERVED[name].method !== request.method) return textResponse(405, "Method Not Allowed");
    return await this.#handlers[name](request);
  }

  async #clients(peerRequest: PeerRequest): Promise<PeerResponse> {
    const request = readRequest(ClientsRequestSchema, peerRequest);
    if ("status" in request) return request;
    return protobufResponse(MemberClientsSchema, await this.#parts.clients(request.filter));
  }

  #lastRenewals(peerRequest: PeerRequest): PeerResponse {
    const request = readRequest(LastRenewalsRequestSchema, peerRequest);
    if ("status" in request) return request;
    return protobufResponse(LastRenewalsResponseSchema, this.#parts.lastRenewals(request.ids));
  }

  async #secretUse(peerRequest: PeerRequest): Promise<PeerResponse> {
    const request = readRequest(SecretUseRequestSchema, peerRequest);
    if ("status" in request) return request;
    return protobufResponse(MemberSecretUseSchema, await this.#parts.secretUse(request.ca));
  }

  #revisionAt(peerRequest: PeerRequest): PeerResponse {
    const request = readRequest(RevisionAtRequestSchema, peerRequest);
    if ("status" in request) return request;
    return protobufResponse(RevisionAtResponseSchema, this.#parts.revisionAt(Number(request.timeMs)));
  }

  /**
   * Sends changes to this member's auth tokens. It refuses while the member's data is known to be wrong (quarantine),
   * because the tokens were validated against user records that may be wrong too.
   */
  #tokens({ body }: PeerRequest): PeerResponse {
    if (this.#parts.impairments.has("QUARANTINED")) return IN_QUARANTINE;
    return { status: 200, contentType: BYTES_TYPE, body: this.#parts.tokens(body) };
  }

  async #repair(): Promise<PeerResponse> {
    const response = await this.#parts.repair();
    return textResponse(REPAIR_STATUSES[response], response);
  }

  async #sendDatabase({ body }: PeerRequest): Promise<PeerResponse> {
    const to = idFromText(utf8Text(body));
    if (to === undefined) return textResponse(400, "the body is no member's id");
    const index = await this.#parts.sendDatabase(to);
    return index === undefined
      ? textResponse(503, "not sent; see this member's log")
      : textResponse(200, String(index));
  }

  #version(): PeerResponse {
    const { membership, storageVersion } = this.#parts;
    const etcdcluster = membership.clusterVersion || "not_decided";
    return jsonResponse(
      JSON.stringify({ etcdserver: ETCD_VERSION, etcdcluster, storage: storageVersion() || "unknown" }),
    );
  }

  #downgradeEnabled(): Promise<PeerResponse> {
    const { linearizableRead, membership } = this.#parts;
    return new Promise((resolve) =>
      linearizableRead((error) => {
        if (error !== undefined) {
          return resolve(textResponse(500, `failed linearized read: ${MEMBER_ERROR_TEXTS[error]}`));
        }
        const isEnabled = membership.downgrade?.isEnabled ?? false;
        resolve({ status: 200, contentType: "text/plain", body: utf8(String(isEnabled)) });
      })
    );
  }

  async #promote(request: PeerRequest): Promise<PeerResponse> {
    const text = pathOf(request).slice(SERVED.promote.path.length);
    const id = parseInteger(text, 10, "Uint");
    if (typeof id !== "bigint") {
      return textResponse(404, `member ${text} not found in cluster`);
    }
    const { authorization } = request;
    const isAdministrator = await this.#parts.isAdministrator(authorization);
    if (isAdministrator === undefined) return textResponse(503, MEMBER_ERROR_TEXTS.timeout);
    // etcd returns 500 here, which makes the peer retry until its timeout.
    if (!isAdministrator) return textResponse(401, "etcdserver: invalid auth token");
    return await new Promise((resolve) =>
      this.#parts.promote(id, authorization, (members, error) => {
        if (members !== undefined) return resolve(jsonResponse(`${membersJson(members)}\n`));
        if (error === "member_not_found") return resolve(textResponse(404, PROMOTION_TEXTS[error]));
        if (error === "member_not_learner" || error === "learner_not_ready") {
          return resolve(textResponse(412, PROMOTION_TEXTS[error]));
        }
        // Any other error becomes a status 500 without details. The member that forwarded the promotion then retries.
        resolve(jsonResponse(`{"message":"Internal Server Error"}`, 500));
      })
    );
  }

  async #serveBatch(kind: BatchKind, { body }: PeerRequest): Promise<PeerResponse> {
    const ids = decodeBatch(body);
    if (ids === undefined) return textResponse(400, "error unmarshalling request");
    const times = await this.#parts.serveBatch(kind, ids);
    if (times === undefined) return textResponse(400, LEASE_TEXTS.NOT_PRIMARY);
    const numbers = times.flatMap(({ ttl, grantedTtl = 0 }) => [ttl, grantedTtl]);
    return { status: 200, contentType: BYTES_TYPE, body: encodeBatch(numbers) };
  }

  /**
   * Serves a lease renewal that a peer has forwarded. Unlike etcd, this does not wait for committed entries to be
   * applied, unless the lease is unknown.
   */
  async #renewLease(peerRequest: PeerRequest): Promise<PeerResponse> {
    const request = readRequest(LeaseKeepAliveRequestSchema, peerRequest);
    if ("status" in request) return request;
    const ttl = await this.#parts.renewLease(request.ID);
    if (ttl === undefined) return textResponse(400, LEASE_TEXTS.NOT_PRIMARY);
    if (ttl === 0) return textResponse(404, LEASE_TEXTS.NOT_FOUND);
    return protobufResponse(LeaseKeepAliveResponseSchema, { ID: request.ID, TTL: BigInt(ttl) });
  }

  async #timeToLive(peerRequest: PeerRequest): Promise<PeerResponse> {
    const request = readRequest(LeaseInternalRequestSchema, peerRequest);
    if ("status" in request) return request;
    const { LeaseTimeToLiveRequest: asked } = request;
    // etcd's server drops the connection in this case.
    if (asked === undefined) return textResponse(400, "error unmarshalling request");
    const obstacle = await this.#parts.whenQueryable();
    if (obstacle === "not_leader") return textResponse(500, LEASE_TEXTS.NOT_PRIMARY);
    if (obstacle === "timeout") return textResponse(408, LEASE_TEXTS.TIMEOUT);
    const { ID } = asked;
    if (!asked.keys) return this.#serveTimeToLive(ID, []);
    return await this.#limitLong(async () => this.#serveTimeToLive(ID, await this.#keysOf(ID)));
  }

  #serveTimeToLive(ID: bigint, keys: Uint8Array[]): PeerResponse {
    const status = this.#parts.keyspace.lessor.timeToLive(ID, this.#parts.nowMs());
    if (status === undefined) return textResponse(404, LEASE_TEXTS.NOT_FOUND);
    if (status.ttl === undefined) return textResponse(500, LEASE_TEXTS.NOT_PRIMARY);
    const { ttl, grantedTtl } = status;
    return protobufResponse(LeaseInternalResponseSchema, {
      LeaseTimeToLiveResponse: { header: {}, ID, TTL: BigInt(ttl), grantedTTL: BigInt(grantedTtl), keys },
    });
  }

  /** Collects the keys of a lease in steps, since there may be very many. */
  #keysOf(lease: bigint): Promise<Uint8Array[]> {
    const nextKeys = this.#parts.keyspace.lessor.keyPortions(lease);
    const keys: Uint8Array[] = [];
    return new Promise((resolve) =>
      this.#parts.runJob({
        step: () => {
          const portion = nextKeys(LEASE_KEYS_PER_STEP);
          for (const key of portion) keys.push(key.slice());
          if (portion.length > 0) return "running";
          resolve(keys);
          return "done";
        },
      })
    );
  }

  /**
   * Serves a request about this member's data, unless that data is known to be wrong (quarantine). The peer would
   * otherwise rely on the wrong data, or raise an alarm.
   */
  #serveData(respond: () => Promise<PeerResponse>): Promise<PeerResponse> {
    if (this.#parts.impairments.has("QUARANTINED")) return Promise.resolve(IN_QUARANTINE);
    return this.#limitLong(respond);
  }

  /** Limits concurrent expensive requests. The limit is needed because their work continues after the peer hangs up. */
  async #limitLong(respond: () => Promise<PeerResponse>): Promise<PeerResponse> {
    if (this.#longCount >= LONG_REQUESTS_MAX) return textResponse(503, "too many requests at once");
    this.#longCount++;
    try {
      return await respond();
    } finally {
      this.#longCount--;
    }
  }
}

function jsonResponse(json: string, status = 200): PeerResponse {
  return { status, contentType: JSON_TYPE, body: utf8(json) };
}

function protobufResponse<Desc extends DescMessage>(schema: Desc, fields: MessageInitShape<Desc>): PeerResponse {
  return { status: 200, contentType: PROTOBUF_TYPE, body: toBinary(schema, create(schema, fields)) };
}

function pathOf({ path }: PeerRequest): string {
  const end = path.indexOf("?");
  return end < 0 ? path : path.slice(0, end);
}

/** Decodes the request, or returns an error response if the body is too large or invalid. */
function readRequest<Desc extends DescMessage>(schema: Desc, { body }: PeerRequest): MessageShape<Desc> | PeerResponse {
  if (body.length > LEASE_REQUEST_SIZE_MAX) return textResponse(413, "request body too large");
  return attempt(() => fromBinary(schema, body)) ?? textResponse(400, "error unmarshalling request");
}
