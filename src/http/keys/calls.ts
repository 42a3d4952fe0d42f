/** The calls of one request: who makes them, and the memory for their responses. */

import { create, type DescMessage, type DescMethodUnary, fromBinary, toBinary } from "@bufbuild/protobuf";
import type { MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { PAGE_METADATA } from "../../base/range_request.ts";
import type { Clock } from "../../io/clock.ts";
import { Scheduler } from "../../transport/admission/mod.ts";
import {
  type Call,
  CANCELED,
  factsOf,
  gatherMessage,
  type LocalMessage,
  type Method,
  pathOf,
  type RequestPart,
  startUnary,
  statusOf,
  type UnaryMethod,
} from "../../transport/rpc/call/mod.ts";
import { HTTP_REQUEST_COST } from "../limits.ts";
import { awaitResponse, ConversionRoom, responseStream, sizeOf } from "../stream/mod.ts";
import { SAFE_HEADERS } from "./responses.ts";

/** A call is refused if any user or role changes while it runs. gRPC's clients repeat it; plain HTTP's would take it for a 401. */
const ATTEMPTS_MAX = 5;

/** What all requests share. */
export interface Services {
  readonly methods: ReadonlyMap<string, Method>;
  readonly clock: Clock;
  readonly clusterId: string;
}

export class Calls {
  readonly services: Services;
  readonly peer: string;
  readonly budget: Call["budget"];
  /** It must not change after the first call. */
  readonly metadata: Map<string, string> = new Map([[PAGE_METADATA, "true"]]);
  /** That of the next call; undefined for a first call without a lease. */
  part: RequestPart | undefined = undefined;
  readonly #gone: AbortSignal;
  /** For the last response. Undefined while the cost of the request itself covers that. */
  #room: ConversionRoom | undefined;

  constructor(services: Services, { headers, signal }: Request, { peer, budget }: Pick<Call, "peer" | "budget">) {
    this.services = services;
    this.peer = peer;
    this.budget = budget;
    this.#gone = signal;
    const token = headers.get("authorization"), trace = headers.get("traceparent");
    // In HTTP, the case of a scheme does not matter.
    if (token !== null) this.metadata.set("authorization", token.replace(/^bearer +/i, "Bearer "));
    if (trace !== null) this.metadata.set("traceparent", trace);
    if (headers.get("hasleader") === "true") this.metadata.set("hasleader", "true");
  }

  get isAbandoned(): boolean {
    return this.#gone.aborted;
  }

  /** The call is canceled if the client leaves. Rejects with an RpcError. */
  call<In extends DescMessage, Out extends DescMessage>(
    method: DescMethodUnary<In, Out>,
    request: MessageInitShape<In>,
  ): Promise<MessageShape<Out>> {
    return this.#invoke(method, request, this.#gone);
  }

  /** For a call whose outcome decides what must be undone: it is never canceled. */
  complete<In extends DescMessage, Out extends DescMessage>(
    method: DescMethodUnary<In, Out>,
    request: MessageInitShape<In>,
  ): Promise<MessageShape<Out>> {
    return this.#invoke(method, request);
  }

  /** The next call grants a lease for a put of `key`. */
  setLeaseKey(key: Uint8Array): void {
    this.part = { isFollowUp: this.part !== undefined, leaseKey: key };
  }

  /** A response of status 200. It keeps the memory of the last call until the client has taken it. */
  respond({ method }: Request, body: Uint8Array, ownHeaders: Readonly<Record<string, string>>): Response {
    const headers = { ...SAFE_HEADERS, ...ownHeaders, "content-length": String(body.length) }, room = this.#room;
    if (method === "HEAD") return new Response(null, { headers });
    if (room === undefined) return new Response(body as Uint8Array<ArrayBuffer>, { headers });
    this.#room = undefined;
    const pacing = Scheduler.of(this.services.clock).pacingOf(this.budget.time);
    return new Response(responseStream([body].values(), pacing, () => room.end()), { headers });
  }

  /** Releases the memory of the last call. */
  release(): void {
    this.#room?.end();
    this.#room = undefined;
  }

  /** Returns the encoded response, whose memory the caller has to count. The call is canceled once `gone` is aborted. */
  async callEncoded<In extends DescMessage>(
    rpc: DescMethodUnary<In>,
    request: MessageInitShape<In>,
    gone?: AbortSignal,
  ): Promise<LocalMessage> {
    if (gone?.aborted) throw CANCELED;
    const method = this.services.methods.get(pathOf(rpc)) as UnaryMethod;
    const bytes = toBinary(rpc.input, create(rpc.input, request));
    const attempt = (count: number): Promise<LocalMessage> => {
      const call = startUnary(method, bytes, this);
      // If a limit refuses this call, the request makes no other.
      this.part = { ...this.part, isFollowUp: true };
      return awaitResponse(call, gone).catch((reason) => {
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
    gone?: AbortSignal,
  ): Promise<MessageShape<Out>> {
    this.release();
    const message = await this.callEncoded(rpc, request, gone);
    if (sizeOf(message) > HTTP_REQUEST_COST) {
      this.#room = new ConversionRoom(this.budget, pathOf(rpc), gone);
      await this.#room.holdWhole(message);
      // The conversion then counts as this client's time.
      await Scheduler.of(this.services.clock).pace(this.budget.time);
    }
    return fromBinary(rpc.output, await gatherMessage(message));
  }
}
