/**
 * A client of this member's own services inside one call: what Lock and Election are built on, as etcd builds them on its
 * client library. It asks on behalf of the caller, so that this user's permissions hold.
 */
import { isEtcdText } from "../../base/errors/texts.ts";
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import {
  DeleteRangeRequestSchema,
  DeleteRangeResponseSchema,
  RangeRequestSchema,
  RangeResponseSchema,
  TxnRequestSchema,
  TxnResponseSchema,
} from "../../gen/etcdserverpb/kv_pb.ts";
import { LeaseGrantRequestSchema, LeaseGrantResponseSchema } from "../../gen/etcdserverpb/lease_pb.ts";
import {
  type WatchCreateRequestSchema,
  WatchRequestSchema,
  type WatchResponse,
  WatchResponseSchema,
} from "../../gen/etcdserverpb/watch_pb.ts";
import type { Clock } from "../../io/clock.ts";
import { Scheduler } from "../../transport/admission/mod.ts";
import {
  type Call,
  callUnary,
  CANCELED,
  Code,
  gatherMessage,
  type LocalCallOptions,
  type LocalStreamCall,
  RpcError,
  startStream,
  statusOf,
  type StreamCall,
  type StreamMethod,
  tryLater,
  type UnaryCall,
  type UnaryMethod,
} from "../../transport/rpc/call/mod.ts";
import type { Caller } from "../../member/mod.ts";
import { ApiError } from "../errors.ts";
import type { ServiceMethod } from "../service.ts";

/** What a call of Lock or Election counts, which is a client of this member itself and may wait for as long as its caller. */
export const LOCAL_CLIENT_COST = 8 * 1024;

const NO_ROOM = tryLater("TOO_MANY_LOCK_CALLS");

/** This member's methods by path, for clients inside it. */
export class LocalServices {
  /** The requests of these clients pass no socket, so nothing else keeps thousands of them out of one turn. */
  readonly scheduler: Scheduler;
  /** False in a proxy, which caches reads, calls the members in turn, and shares watch streams among its clients. */
  readonly isMember: boolean;
  readonly #methods: ReadonlyMap<string, ServiceMethod>;

  constructor(methods: readonly ServiceMethod[], clock: Clock, isMember: boolean) {
    this.isMember = isMember;
    this.scheduler = Scheduler.of(clock);
    this.#methods = new Map(methods.map((method) => [method.path, method]));
  }

  /** The method as `caller` calls it. */
  unary(path: string, caller: Caller): UnaryMethod {
    const method = this.#methods.get(path);
    if (method?.kind !== "unary") throw new Error(`${path} is not a unary method of this member`);
    return { ...method, handle: (call: UnaryCall, request) => method.handle(call, request, caller) };
  }

  /** The same for a method with a stream of requests. */
  stream(path: string, caller: Caller): StreamMethod {
    const method = this.#methods.get(path);
    if (method?.kind !== "bidi_streaming") throw new Error(`${path} is not a stream of this member`);
    return { ...method, handle: (call: StreamCall) => method.handle(call, caller) };
  }
}

/**
 * Requests are not cancelled with the call: they are short, and who asked for a change has to know what became of it to
 * undo it. Only a watch ends with the call.
 */
export class LocalClient {
  readonly #services: LocalServices;
  readonly #call: Call;
  readonly #caller: Caller;
  #watch: LocalStreamCall | undefined;
  #cancelCause: RpcError | undefined;

  constructor(services: LocalServices, call: Call, caller: Caller) {
    this.#services = services;
    this.#call = call;
    this.#caller = caller;
    call.onCancel((cause) => {
      this.#cancelCause = cause;
      this.#watch?.cancel(cause);
    });
  }

  get isMember(): boolean {
    return this.#services.isMember;
  }

  /** Throws the cause if the call has been cancelled. */
  throwIfCancelled(): void {
    if (this.#cancelCause !== undefined) throw this.#cancelCause;
  }

  range(request: MessageInitShape<typeof RangeRequestSchema>): Promise<MessageShape<typeof RangeResponseSchema>> {
    return this.#unary("/etcdserverpb.KV/Range", RangeRequestSchema, RangeResponseSchema, request);
  }

  txn(request: MessageInitShape<typeof TxnRequestSchema>): Promise<MessageShape<typeof TxnResponseSchema>> {
    return this.#unary("/etcdserverpb.KV/Txn", TxnRequestSchema, TxnResponseSchema, request);
  }

  deleteKey(key: Uint8Array): Promise<MessageShape<typeof DeleteRangeResponseSchema>> {
    return this.#unary("/etcdserverpb.KV/DeleteRange", DeleteRangeRequestSchema, DeleteRangeResponseSchema, { key });
  }

  /** Grants a lease of `ttl` seconds and returns its id. */
  async grantLease(ttl: number): Promise<bigint> {
    const path = "/etcdserverpb.Lease/LeaseGrant";
    const { ID } = await this.#unary(path, LeaseGrantRequestSchema, LeaseGrantResponseSchema, { TTL: BigInt(ttl) });
    return ID;
  }

  /** The responses of one watch that bring events, until the consumer stops; throws when the watch or the call ends. */
  async *watch(request: MessageInitShape<typeof WatchCreateRequestSchema>): AsyncGenerator<WatchResponse, never> {
    await this.#services.scheduler.wait(this.#call.budget.time);
    this.throwIfCancelled();
    const method = this.#services.stream("/etcdserverpb.Watch/Watch", this.#caller);
    // Its watcher counts as part of the open call, so that a member full of watches still serves locks and elections.
    const share = this.#call.budget;
    const budget = { tryReserve: share.tryReserve.bind(share), release: share.release.bind(share), time: share.time };
    const stream = startStream(method, undefined, { ...this.#options(), budget });
    this.#watch = stream;
    try {
      const message = create(WatchRequestSchema, { requestUnion: { case: "createRequest", value: request } });
      stream.write(toBinary(WatchRequestSchema, message));
      for (;;) {
        const bytes = await stream.receive();
        if (bytes === undefined) throw ApiError.WATCH_CANCELED;
        const response = fromBinary(WatchResponseSchema, await gatherMessage(bytes));
        if (response.canceled) throw cancelReason(response);
        if (response.events.length > 0) yield response;
      }
    } finally {
      this.#watch = undefined;
      stream.cancel(CANCELED);
    }
  }

  async #unary<Request extends DescMessage, Response extends DescMessage>(
    path: string,
    requestSchema: Request,
    responseSchema: Response,
    request: MessageInitShape<Request>,
  ): Promise<MessageShape<Response>> {
    // A cancelled call only undoes what it did, and has to be quick: others wait behind its key.
    if (this.#cancelCause === undefined) {
      await this.#services.scheduler.wait(this.#call.budget.time);
    }
    const bytes = toBinary(requestSchema, create(requestSchema, request));
    const method = this.#services.unary(path, this.#caller);
    return fromBinary(responseSchema, await callUnary(method, bytes, this.#options()));
  }

  #options(): LocalCallOptions {
    const { metadata, peer, budget, deadlineMs } = this.#call;
    return { metadata, peer, budget, deadlineMs };
  }
}

/** Why a watch was cancelled, as etcd's client library reports it. */
function cancelReason(response: WatchResponse): RpcError {
  if (response.compactRevision !== 0n) return ApiError.COMPACTED;
  if (response.cancelReason === "") return ApiError.FUTURE_REVISION;
  return new RpcError(Code.FAILED_PRECONDITION, response.cancelReason);
}

/** A unary method that responds with what `handle` returns. */
export function localUnaryMethod(
  services: LocalServices,
  path: string,
  handle: (client: LocalClient, request: Uint8Array) => Promise<Uint8Array>,
): ServiceMethod {
  return {
    kind: "unary",
    path,
    access: "request",
    mayBlock: true,
    handle: (call: UnaryCall, request, caller) =>
      seenThroughClient(call, request.length, async () => {
        // The request is read after this returns.
        call.reply(await handle(new LocalClient(services, call, caller), request.slice()));
      }),
  };
}

/** A server stream that ends when `handle` does. */
export function localStreamMethod(
  services: LocalServices,
  path: string,
  handle: (client: LocalClient, call: StreamCall, request: Uint8Array) => Promise<void>,
): ServiceMethod {
  return {
    kind: "server_streaming",
    path,
    access: "request",
    handle: (call: StreamCall, request, caller) =>
      seenThroughClient(call, request.length, async () => {
        await handle(new LocalClient(services, call, caller), call, request.slice());
        call.end();
      }),
  };
}

/**
 * etcd's client library turns the errors it knows into values of its own, which carry no status: what a service built on
 * it passes on has the text, and the code UNKNOWN.
 */
async function seenThroughClient({ budget }: Call, requestSize: number, run: () => Promise<void>): Promise<void> {
  // The copy of the request outlives a call that is cancelled.
  const cost = LOCAL_CLIENT_COST + requestSize;
  if (!budget.tryReserve(cost)) throw NO_ROOM;
  try {
    await run();
  } catch (reason) {
    const { code, message, details } = statusOf(reason);
    throw new RpcError(isEtcdText(message) ? Code.UNKNOWN : code, message, details);
  } finally {
    budget.release(cost);
  }
}
