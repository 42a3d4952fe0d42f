import {
  create,
  type DescMessage,
  type DescMethodBiDiStreaming,
  type DescMethodUnary,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { isEtcdText } from "../../base/errors/texts.ts";
import { type ResponseHeader, ResponseHeaderSchema } from "../../gen/etcdserverpb/header_pb.ts";
import { KV, type TxnRequestSchema } from "../../gen/etcdserverpb/kv_pb.ts";
import { Watch, type WatchCreateRequestSchema, type WatchResponse } from "../../gen/etcdserverpb/watch_pb.ts";
import type { Caller, Member, QueueAccess } from "../../member/mod.ts";
import type { MemoryBudget } from "../../transport/admission/mod.ts";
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
  statusOfFault,
  tryLater,
} from "../../transport/rpc/call/mod.ts";
import { ApiError, fromApply } from "../errors.ts";
import type { CallContext } from "../implementation.ts";
import type { LocalServices } from "./local_services.ts";

/** The bytes reserved for a Lock or Election call, in addition to the size of its request. */
export const LOCAL_CLIENT_COST = 8 * 1024;

const TOO_MANY_CALLS = tryLater("TOO_MANY_LOCK_CALLS");
const EMPTY_HEADER = create(ResponseHeaderSchema);

export interface LocalContext extends CallContext {
  readonly local: LocalServices;
  /** Undefined in a proxy, which has no rights of its own and does not know the users. */
  readonly member?: Member | undefined;
}

/** As with the getters of Go's messages, a missing header reads as an empty one. */
type WithHeader<Response> = Response & { readonly header: ResponseHeader };

/** A typed client of this process's own services, for the duration of one call and with its caller's permissions. */
export class LocalClient {
  readonly #services: LocalServices;
  readonly #member: Member | undefined;
  readonly #call: Call;
  #caller: Caller;
  /**
   * Replaces `#caller` once the first request has succeeded. It stays the same user if the token expires, so that a
   * waiting call can still get its lock or win its election. `withCredentialEnds` decides when the call ends.
   */
  readonly #laterCaller: Caller;
  #stream: LocalStreamCall | undefined;
  #cancelCause: RpcError | undefined;

  constructor({ local, member, call, caller }: LocalContext) {
    this.#services = local;
    this.#member = member;
    this.#call = call;
    this.#caller = caller;
    this.#laterCaller = caller.pin?.() ?? caller;
    call.onCancel((cause) => this.#cancel(cause));
  }

  get isMember(): boolean {
    return this.#services.isMember;
  }

  throwIfCancelled(): void {
    if (this.#cancelCause !== undefined) throw this.#cancelCause;
  }

  /** Cancels this client's waits once its caller no longer has `access`. */
  requireAccess(access: QueueAccess): void {
    const call = this.#call;
    // `withCredentialEnds` has added the call itself, before its keys were known, so this needs an entry of its own.
    const waiter = {
      get isClosed(): boolean {
        return call.isClosed;
      },
    };
    this.#member?.facade.openCredentials.add(waiter, this.#caller, {
      endsAtExpiry: false,
      requires: access,
      end: (reason) => this.#cancel(fromApply(reason === "token_ended" ? "invalid_auth_token" : reason)),
    });
  }

  /**
   * Makes a unary request. It continues even if the client's call is canceled, because the handler must learn the
   * request's outcome in order to undo it.
   */
  async call<In extends DescMessage, Out extends DescMessage>(
    rpc: DescMethodUnary<In, Out>,
    request: MessageInitShape<In>,
  ): Promise<WithHeader<MessageShape<Out>>> {
    const response = await this.#callAs(this.#caller, rpc, request);
    this.#caller = this.#laterCaller;
    return response;
  }

  /** Undoes a write of this call. A member does so with its own rights, because the caller may have lost its. */
  async undo(request: MessageInitShape<typeof TxnRequestSchema>): Promise<void> {
    await this.#callAs(this.#member?.facade.ownCaller ?? this.#caller, KV.method.txn, request);
  }

  async #callAs<In extends DescMessage, Out extends DescMessage>(
    caller: Caller,
    rpc: DescMethodUnary<In, Out>,
    request: MessageInitShape<In>,
  ): Promise<WithHeader<MessageShape<Out>>> {
    // Local requests pass through no socket, so without this wait thousands could run in one event-loop iteration. A
    // canceled call does not wait, since other calls are queued behind the key that it is about to delete.
    if (this.#cancelCause === undefined) await this.#services.scheduler.wait(this.#call.budget.time);
    const bytes = toBinary(rpc.input, create(rpc.input, request));
    const response = await callUnary(this.#services.unary(rpc, caller), bytes, this.#options(this.#call.budget));
    return { header: EMPTY_HEADER, ...fromBinary(rpc.output, response) };
  }

  /** Sends one request on a new stream, and returns the first response. */
  async exchange<In extends DescMessage, Out extends DescMessage>(
    rpc: DescMethodBiDiStreaming<In, Out>,
    request: MessageInitShape<In>,
  ): Promise<MessageShape<Out>> {
    const stream = this.#open(rpc, request, this.#call.budget);
    try {
      stream.halfClose();
      return await receive(stream, rpc.output, ApiError.STOPPED);
    } finally {
      stream.cancel(CANCELED);
    }
  }

  /** Yields the responses of one watcher that have events. Throws when the watcher or the call ends. */
  async *watch(
    value: MessageInitShape<typeof WatchCreateRequestSchema>,
  ): AsyncGenerator<WithHeader<WatchResponse>, never> {
    const share = this.#call.budget;
    await this.#services.scheduler.wait(share.time);
    // The watcher's memory is counted in the pool of open calls, so that locks and elections still work when watches
    // have filled their own pool.
    const budget = { tryReserve: share.tryReserve.bind(share), release: share.release.bind(share), time: share.time };
    const stream = this.#open(Watch.method.watch, { requestUnion: { case: "createRequest", value } }, budget);
    try {
      for (;;) {
        const response = await receive(stream, Watch.method.watch.output, ApiError.WATCH_CANCELED);
        if (response.canceled) throw cancelReason(response);
        if (response.events.length > 0) yield { ...response, header: response.header ?? EMPTY_HEADER };
      }
    } finally {
      stream.cancel(CANCELED);
    }
  }

  /**
   * Opens an in-process stream to `rpc`, and sends `request` on it. The stream is canceled with the client's call. Only
   * one stream may be open at a time.
   */
  #open<In extends DescMessage>(
    rpc: DescMethodBiDiStreaming<In>,
    request: MessageInitShape<In>,
    budget: MemoryBudget,
  ): LocalStreamCall {
    this.throwIfCancelled();
    const stream = this.#stream = startStream(
      this.#services.stream(rpc, this.#caller),
      undefined,
      this.#options(budget),
    );
    stream.write(toBinary(rpc.input, create(rpc.input, request)));
    return stream;
  }

  #cancel(cause: RpcError): void {
    this.#cancelCause ??= cause;
    this.#stream?.cancel(cause);
  }

  #options(budget: MemoryBudget): LocalCallOptions {
    const { metadata, peer, deadlineMs } = this.#call;
    // A request that cleans up after a canceled call gets no `origin`. If it were tied to that closed call, it would
    // not be proposed again after a failover.
    return { metadata, peer, deadlineMs, budget, origin: this.#cancelCause === undefined ? this.#call : undefined };
  }
}

async function receive<Out extends DescMessage>(
  stream: LocalStreamCall,
  schema: Out,
  errorAtEnd: RpcError,
): Promise<MessageShape<Out>> {
  const message = await stream.receive();
  if (message === undefined) throw errorAtEnd;
  return fromBinary(schema, await gatherMessage(message));
}

/** Why a watcher was canceled, as etcd's client library reports it. */
function cancelReason(response: WatchResponse): RpcError {
  if (response.compactRevision !== 0n) return ApiError.COMPACTED;
  if (response.cancelReason === "") return ApiError.FUTURE_REVISION;
  return new RpcError(Code.FAILED_PRECONDITION, response.cancelReason);
}

/**
 * Reserves memory in the client's budget for a call that may wait indefinitely, or throws. Returns a function that
 * releases the memory. The handler calls it when done, since a handler may keep running after its call is canceled.
 */
export function reserveWaitingCall({ call: { budget }, bytes }: CallContext): () => void {
  const cost = LOCAL_CLIENT_COST + bytes.length;
  if (!budget.tryReserve(cost)) throw TOO_MANY_CALLS;
  return () => budget.release(cost);
}

/**
 * Wraps a handler of Lock or Election, and gives it a `LocalClient`. etcd builds these services on its client library,
 * which drops the status code of the errors that it recognizes. As in etcd, such errors therefore reach the caller with
 * their text and the code UNKNOWN.
 */
export function withLocalClient<Request, Response>(
  handle: (request: Request, client: LocalClient) => Promise<Response>,
): (request: Request, context: LocalContext) => Promise<Response> {
  return async (request, context) => {
    const release = reserveWaitingCall(context);
    try {
      return await handle(request, new LocalClient(context));
    } catch (reason) {
      const { code, message, details } = statusOfFault(reason);
      throw new RpcError(isEtcdText(message) ? Code.UNKNOWN : code, message, details);
    } finally {
      release();
    }
  };
}
