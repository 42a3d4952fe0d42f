/**
 * The parts of the HTTP application that exist once per process: health and metrics, idempotency keys, failed
 * logins and the check of callers. A member's threads reach them as methods (see `relayed`). If each thread had its
 * own, a client could evade their checks by opening a new connection.
 */
import { create, type DescMethod, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Hono } from "hono";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { find } from "../../../base/conditions/condition.ts";
import { Auth, AuthenticateRequestSchema, AuthenticateResponseSchema } from "../../../gen/etcdserverpb/auth_pb.ts";
import { Auth as KeelsonAuth } from "../../../gen/keelson/v1/auth_pb.ts";
import { clientAddress, LoginAttempts } from "../../../transport/admission/mod.ts";
import {
  type Call,
  callUnary,
  Code,
  factsOf,
  type Metadata,
  metadataFromPairs,
  type Method,
  ownError,
  pathOf,
  RpcError,
  statusOfFault,
  tryLater,
  type UnaryMethod,
} from "../../../transport/rpc/call/mod.ts";
import {
  type DebugOptions,
  debugRoutes,
  type OperationsOptions,
  operationsRoutes,
  versionResponse,
} from "../operations/mod.ts";
import { type Claim, type ClaimingMember, SeenRequests } from "./seen_requests.ts";

export type CentralClient = Pick<Call, "peer" | "budget">;

export interface Credentials {
  readonly name: string;
  readonly password: string;
}

export interface Central {
  /** The routes for operators, such as /health, /metrics and /debug. */
  readonly pages: Hono;
  /** Records the `idempotency-key` of a request. See `SeenRequests`. */
  claimRequest(key: string, client: CentralClient): Promise<Claim>;
  /** Runs `Method.checkCaller` of the method at `path`. Default: no caller is refused. */
  checkCaller?(path: string, metadata: Metadata, client: CentralClient): Promise<void>;
  /** Resolves with etcd's token for a user of the console. Rejects with an RpcError. */
  logIn(credentials: Credentials, client: CentralClient): Promise<string>;
  /** Invalidates a token from `logIn`. Rejects with an RpcError if it may still be valid. */
  logOut(token: string, client: CentralClient): Promise<void>;
}

export interface CentralOptions extends OperationsOptions {
  /** Options for the /debug pages. Default: they are not served. */
  readonly debug?: DebugOptions;
  readonly methods: readonly Method[];
  /** Default: each idempotency key is checked only by this process. */
  readonly claimingMember?: ClaimingMember;
  /** Has a member check a key, for a proxy. If it resolves to undefined, the key is checked by this process. */
  readonly forwardClaim?: (key: string) => Promise<Claim | undefined>;
}

/** The implementation on the core thread, which runs the member. */
export class OwnCentral implements Central {
  readonly pages: Hono;
  readonly #options: CentralOptions;
  readonly #seen: SeenRequests;
  readonly #attempts: LoginAttempts;

  constructor(options: CentralOptions) {
    this.pages = operationsRoutes(options).all("/version", ({ req }) => versionResponse(req.method, options.status));
    if (options.debug !== undefined) this.pages.route("/", debugRoutes(options.debug));
    this.#options = options;
    this.#seen = new SeenRequests(options.claimingMember);
    this.#attempts = new LoginAttempts(options.clock);
  }

  async claimRequest(key: string): Promise<Claim> {
    return await this.#options.forwardClaim?.(key) ?? await this.#seen.claim(key);
  }

  async checkCaller(path: string, metadata: Metadata): Promise<void> {
    await this.#options.methods.find((method) => method.path === path)?.checkCaller?.(metadata);
  }

  async logIn({ name, password }: Credentials, { peer, budget }: CentralClient): Promise<string> {
    const { status } = this.#options;
    const keys = [`from ${clientAddress(peer)}`, `as ${name}`];
    const waitMs = this.#attempts.waitMs(keys);
    if (waitMs > 0) {
      throw tryLater("TOO_MANY_FAILED_LOGINS", { detail: Math.ceil(waitMs / 1000), waitMs });
    }
    const conditions = status.conditions();
    if (find(conditions, "NO_LEADER")) {
      const lost = find(conditions, "QUORUM_LOST");
      throw ownError("LOGIN_NEEDS_LEADER", { detail: lost && `; ${lost.text}` });
    }
    // Count the attempt as failed until it succeeds, so that concurrent attempts cannot evade the backoff.
    this.#attempts.failed(keys);
    const request = toBinary(AuthenticateRequestSchema, create(AuthenticateRequestSchema, { name, password }));
    let response: Uint8Array;
    try {
      response = await callUnary(this.#method(Auth.method.authenticate), request, { peer, budget });
    } catch (reason) {
      const error = statusOfFault(reason);
      // etcd reports a wrong password as INVALID_ARGUMENT, like any bad request, so the reason has to be checked.
      const isWrong = factsOf(error).reason === "AUTHENTICATION_FAILED";
      if (!isWrong) this.#attempts.withdraw(keys);
      throw isWrong ? new RpcError(Code.UNAUTHENTICATED, error.message) : error;
    }
    this.#attempts.succeeded(keys);
    return fromBinary(AuthenticateResponseSchema, response).token;
  }

  async logOut(token: string, { peer, budget }: CentralClient): Promise<void> {
    const metadata = metadataFromPairs([["token", token]]);
    await callUnary(this.#method(KeelsonAuth.method.logout), EMPTY_BYTES, { metadata, peer, budget });
  }

  #method(rpc: DescMethod): UnaryMethod {
    return this.#options.methods.find(({ path }) => path === pathOf(rpc)) as UnaryMethod;
  }
}
