import { Code, type MessageBody, type Method, RESPONSE_DROPPED, type UnaryCall } from "../call/mod.ts";
import { GrpcCall } from "./call.ts";

type UnaryMethod = Extract<Method, { kind: "unary" }>;

export class GrpcUnaryCall extends GrpcCall implements UnaryCall {
  reply(message: Uint8Array): void {
    if (this.isClosed) return;
    this.stream.sendHeaders(this.request.responseHeaders);
    if (this.sendMessage(message) === undefined) {
      this.fault(RESPONSE_DROPPED);
      return;
    }
    this.endOk();
  }

  replyBody(body: MessageBody): void {
    if (this.isClosed) {
      body.close();
      return;
    }
    this.stream.sendHeaders(this.request.responseHeaders);
    this.sendMessageBody(body);
    this.endOk();
  }

  /** Starts the handler at the first message, as grpc-go does. A second message is ignored. */
  protected takeMessage(message: Uint8Array): void {
    this.ignoresMessages = true;
    this.begin();
    const method = this.request.method as UnaryMethod;
    if (method.mayBlock) this.releaseMessage();
    try {
      const pending = method.handle(this, message);
      if (GrpcCall.isPromise(pending)) this.#watch(pending);
    } catch (error) {
      this.threw(error);
    }
  }

  /**
   * This is a separate function because an inline closure would make `takeMessage` allocate its variables on every
   * call.
   */
  #watch(pending: Promise<void>): void {
    pending.catch((error) => this.threw(error));
  }

  protected takeEnd(isPartial: boolean): void {
    // grpc-go passes read errors through without a status, so their code is UNKNOWN.
    if (!this.ignoresMessages) this.fail(Code.UNKNOWN, isPartial ? "unexpected EOF" : "EOF");
  }
}
