/** Makes the RPCs of one /kv request with its credentials, and reserves memory for their responses. */

import { create, type DescMessage, type DescMethodUnary, fromBinary, toBinary } from "@bufbuild/protobuf";
import type { MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { PAGE_METADATA } from "../../../base/range_request.ts";
import {
  type Call,
  CANCELED,
  factsOf,
  type LocalMessage,
  type Method,
  pathOf,
  type RequestPart,
  startUnary,
  statusOf,
  type UnaryMethod,
} from "../../../transport/rpc/call/mod.ts";
import { awaitResponse, ConversionRoom, gatherResponse } from "../../call/mod.ts";
import type { HttpRequest, Lifetime } from "../../exchange/mod.ts";

/**
 * A call is retried if the auth revision changes while it runs. gRPC clients retry that error themselves, but plain
 * HTTP clients would see a 401.
 */
const ATTEMPTS_MAX = 5;

/** The RPC methods, by path, and the cluster ID, which all requests to /kv share. */
export interface Services {
  readonly methods: ReadonlyMap<string, Method>;
  readonly clusterId: string;
}

export class Calls {
  readonly services: Services;
  readonly peer: string;
  readonly budget: Call["budget"];
  /** The metadata of every call. It must not change after the first one. */
  readonly metadata: Map<string, string> = new Map([[PAGE_METADATA, "true"]]);
  /**
   * Tells admission control how the next call relates to the other calls of this HTTP request. It is undefined for a
   * first call that involves no lease.
   */
  part: RequestPart | undefined = undefined;
  readonly #request: HttpRequest;
  /** The memory reservation for the latest response. */
  #room: ConversionRoom | undefined;

  constructor(services: Services, request: HttpRequest) {
    const { headers, peer, budget } = request;
    this.services = services;
    this.peer = peer;
    this.budget = budget;
    this.#request = request;
    const token = headers.get("authorization");
    const trace = headers.get("traceparent");
    if (token !== undefined) this.metadata.set("authorization", token);
    if (trace !== undefined) this.metadata.set("traceparent", trace);
    if (headers.get("hasleader") === "true") this.metadata.set("hasleader", "true");
  }

  get isClosed(): boolean {
    return this.#request.isOver;
  }

  /**
   * Lets the member see whether the HTTP client has disconnected, in which case it does not propose a write again after
   * a failover. A call that starts after the disconnect is a cleanup that should still be retried, so it gets no
   * origin.
   */
  get origin(): Call["origin"] {
    return this.isClosed ? undefined : this;
  }

  /**
   * Calls a unary RPC method on behalf of the HTTP request. The call is canceled if the client disconnects. Rejects
   * with an RpcError.
   */
  call<In extends DescMessage, Out extends DescMessage>(
    method: DescMethodUnary<In, Out>,
    request: MessageInitShape<In>,
  ): Promise<MessageShape<Out>> {
    return this.#invoke(method, request, this.#request);
  }

  /** Like `call`, but never canceled. Use it when the outcome decides what must be undone. */
  complete<In extends DescMessage, Out extends DescMessage>(
    method: DescMethodUnary<In, Out>,
    request: MessageInitShape<In>,
  ): Promise<MessageShape<Out>> {
    return this.#invoke(method, request);
  }

  /** Marks the next call as the grant of a lease for a put of `key`. */
  setLeaseKey(key: Uint8Array): void {
    this.part = { isFollowUp: this.part !== undefined, leaseKey: key };
  }

  /**
   * Returns the encoded response, whose memory the caller has to reserve. The call is canceled when `lifetime` ends.
   */
  async #callEncoded<In extends DescMessage>(
    rpc: DescMethodUnary<In>,
    request: MessageInitShape<In>,
    lifetime?: Lifetime,
  ): Promise<LocalMessage> {
    if (lifetime?.isOver) throw CANCELED;
    const method = this.services.methods.get(pathOf(rpc)) as UnaryMethod;
    const bytes = toBinary(rpc.input, create(rpc.input, request));
    const attempt = (count: number): Promise<LocalMessage> => {
      const call = startUnary(method, bytes, this);
      // The later calls of this HTTP request skip admission control. That is safe, because the request makes no further
      // call if a limit refuses this one.
      this.part = { ...this.part, isFollowUp: true };
      return awaitResponse(call, lifetime).catch((reason) => {
        if (count === ATTEMPTS_MAX || factsOf(statusOf(reason)).reason !== "REVISION_OF_AUTH_STORE_IS_OLD") {
          throw reason;
        }
        return attempt(count + 1);
      });
    };
    return await attempt(1);
  }

  async #invoke<In extends DescMessage, Out extends DescMessage>(
    rpc: DescMethodUnary<In, Out>,
    request: MessageInitShape<In>,
    lifetime?: Lifetime,
  ): Promise<MessageShape<Out>> {
    this.#room?.end();
    const message = await this.#callEncoded(rpc, request, lifetime);
    this.#room = new ConversionRoom(this.budget, pathOf(rpc), this.#request);
    return fromBinary(rpc.output, await gatherResponse(this.#request, message, this.#room));
  }
}
