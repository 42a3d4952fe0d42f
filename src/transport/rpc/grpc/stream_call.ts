import { Code, type MessageBody, type Method, noBufferSpace, type RpcError, type StreamCall } from "../call/mod.ts";
import { GrpcCall } from "./call.ts";

/**
 * The bytes charged to the memory budget for the state of a streaming call's handler, in addition to the cost of its
 * HTTP/2 stream.
 */
export const GRPC_STREAM_COST = 1024;

type StreamingMethod = Exclude<Method, { kind: "unary" }>;

export class GrpcStreamCall extends GrpcCall implements StreamCall {
  /** The request of a server-streaming call, kept until the client has ended its side. */
  #onlyMessage: Uint8Array | undefined = undefined;
  #messageListener: ((message: Uint8Array) => void) | undefined = undefined;
  #halfCloseListener: (() => void) | undefined = undefined;
  #drainListener: (() => void) | undefined = undefined;

  /** Starts the call. A server-streaming handler runs later, when its request has arrived; other handlers run now. */
  start(): void {
    if (!this.keep(GRPC_STREAM_COST)) return;
    this.begin();
    const method = this.request.method as StreamingMethod;
    if (method.kind === "server_streaming") return;
    this.stream.mayPause = this.stream.endsAtDrain = method.kind === "bidi_streaming";
    this.#run(() => method.handle(this));
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#messageListener = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#halfCloseListener = listener;
  }

  get queuedSize(): number {
    return this.stream.queuedSize;
  }

  sendHeaders(): void {
    if (!this.isClosed && !this.stream.areHeadersSent) this.stream.sendHeaders(this.request.responseHeaders);
  }

  send(message: Uint8Array): boolean {
    if (this.isClosed) return true;
    this.sendHeaders();
    const isFlowing = this.sendMessage(message);
    if (isFlowing !== undefined) return isFlowing;
    this.cancel(noBufferSpace(this.budget), true);
    return true;
  }

  sendBody(body: MessageBody): boolean {
    if (this.isClosed) {
      body.close();
      return true;
    }
    this.sendHeaders();
    return this.sendMessageBody(body);
  }

  // This method serves two interfaces: the handler calls it with a listener, and the stream without one to signal a
  // drain.
  override onDrain(listener?: () => void): void {
    if (listener !== undefined) {
      this.#drainListener = listener;
    } else if (!this.isClosed) {
      try {
        this.#drainListener?.();
      } catch (error) {
        this.threw(error);
      }
    }
  }

  /**
   * Fails the call after one of its listeners has thrown. The handler gets a cancellation, because it may keep state
   * for the call, such as watchers in the store.
   */
  protected override fault(cause: RpcError): void {
    this.abort(cause);
  }

  end(): void {
    if (this.isClosed) return;
    this.sendHeaders();
    this.endOk();
  }

  protected takeMessage(message: Uint8Array): void {
    this.releaseMessage();
    const method = this.request.method as StreamingMethod;
    if (method.kind !== "server_streaming") {
      try {
        this.#messageListener?.(message);
      } catch (error) {
        this.threw(error);
      }
    } else if (this.#onlyMessage === undefined) {
      if (this.keep(message.length)) this.#onlyMessage = message.slice();
    } else {
      this.fail(
        Code.INTERNAL,
        "cardinality violation: received multiple request messages for non-client-streaming RPC",
      );
    }
  }

  protected takeEnd(isPartial: boolean): void {
    const method = this.request.method as StreamingMethod;
    if (isPartial) {
      this.refuse(Code.INTERNAL, "unexpected EOF");
    } else if (method.kind !== "server_streaming") {
      this.#run(() => this.#halfCloseListener?.());
    } else if (this.#onlyMessage === undefined) {
      this.fail(Code.INTERNAL, "cardinality violation: received no request message from non-client-streaming RPC");
    } else {
      const request = this.#onlyMessage;
      this.#onlyMessage = undefined;
      this.#run(() => method.handle(this, request));
    }
  }

  #run(step: () => void | Promise<void>): void {
    try {
      const pending = step();
      if (GrpcCall.isPromise(pending)) pending.catch((error) => this.threw(error));
    } catch (error) {
      this.threw(error);
    }
  }
}
