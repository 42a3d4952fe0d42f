/**
 * Calls that delegate everything to another call. Code that inspects requests or responses extends these classes and
 * overrides the methods that it needs.
 */

import type { AuditedKey } from "../../../io/audit.ts";
import type { MemoryBudget } from "../../admission/mod.ts";
import type { Call, Code, MessageBody, Metadata, RequestPart, RpcError, StreamCall, UnaryCall } from "./call.ts";

abstract class ForwardedCall<Target extends Call> implements Call {
  protected readonly target: Target;

  constructor(target: Target) {
    this.target = target;
  }

  get path(): string {
    return this.target.path;
  }
  get metadata(): Metadata {
    return this.target.metadata;
  }
  get peer(): string {
    return this.target.peer;
  }
  get certificate(): Uint8Array | undefined {
    return this.target.certificate;
  }
  get deadlineMs(): number {
    return this.target.deadlineMs;
  }
  get startMs(): number | undefined {
    return this.target.startMs;
  }
  get part(): RequestPart | undefined {
    return this.target.part;
  }
  get origin(): Call["origin"] {
    return this.target.origin;
  }
  get budget(): MemoryBudget {
    return this.target.budget;
  }
  get isClosed(): boolean {
    return this.target.isClosed;
  }

  noteKeys(keys: Iterable<AuditedKey>): void {
    this.target.noteKeys?.(keys);
  }

  onCancel(listener: (cause: RpcError) => void): void {
    this.target.onCancel(listener);
  }
}

export class ForwardedUnaryCall extends ForwardedCall<UnaryCall> implements UnaryCall {
  reply(message: Uint8Array): void {
    this.target.reply(message);
  }

  replyBody(body: MessageBody): void {
    this.target.replyBody(body);
  }

  fail(code: Code, message: string, details?: Uint8Array): void {
    this.target.fail(code, message, details);
  }
}

export class ForwardedStreamCall extends ForwardedCall<StreamCall> implements StreamCall {
  get sharedSizeMin(): number | undefined {
    return this.target.sharedSizeMin;
  }

  get queuedSize(): number {
    return this.target.queuedSize;
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.target.onMessage(listener);
  }

  onHalfClose(listener: () => void): void {
    this.target.onHalfClose(listener);
  }

  pause(): void {
    this.target.pause();
  }

  resume(): void {
    this.target.resume();
  }

  send(message: Uint8Array): boolean {
    return this.target.send(message);
  }

  sendBody(body: MessageBody): boolean {
    return this.target.sendBody(body);
  }

  deferIfCrowded(): boolean {
    return this.target.deferIfCrowded?.() ?? false;
  }

  onDrain(listener: () => void): void {
    this.target.onDrain(listener);
  }

  sendHeaders(): void {
    this.target.sendHeaders();
  }

  end(): void {
    this.target.end();
  }

  abort(cause: RpcError): void {
    this.target.abort(cause);
  }

  refused(request: Uint8Array, reason: RpcError): void {
    this.target.refused?.(request, reason);
  }

  fail(code: Code, message: string, details?: Uint8Array): void {
    this.target.fail(code, message, details);
  }
}
