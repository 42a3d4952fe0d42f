import {
  type Call,
  Code,
  ForwardedStreamCall,
  ForwardedUnaryCall,
  type MessageBody,
  type RpcError,
  type StreamCall,
  type UnaryCall,
} from "../../../transport/rpc/call/mod.ts";
import type { AuditedKey } from "../../../io/audit.ts";
import type { Caller } from "../../../member/mod.ts";
import { Parts, responseRevision } from "../../../transport/wire/mod.ts";
import type { ServiceMethod } from "../../service.ts";
import { type AuditOptions, AuditRecord, NO_AUDIT } from "./record.ts";

/** Records every write, every chosen read, and every call that is refused. */
export function withAudit(methods: readonly ServiceMethod[], options: AuditOptions): ServiceMethod[] {
  return methods.map((method): ServiceMethod => {
    if (method.effect === "none") return method;
    const checkLog = ({ part }: Call): void => {
      if (!method.isExemptFromLimits && !part?.isRenewal && !options.log.takesCalls) throw NO_AUDIT;
    };
    if (method.kind === "unary") {
      const handle = (call: UnaryCall, request: Uint8Array, caller: Caller) => {
        checkLog(call);
        const audited = new AuditedUnaryCall(call, new AuditRecord(options, method, call, caller, request));
        return runAudited(audited.record, () => method.handle(audited, request, caller));
      };
      return { ...method, handle };
    }
    const handle = (call: StreamCall, request: Uint8Array, caller: Caller) => {
      checkLog(call);
      const record = new AuditRecord(options, method, call, caller, request);
      const audited = record.isChosenRead ? new ChosenStreamCall(call, record) : new AuditedStreamCall(call, record);
      return runAudited(audited.record, () => method.handle(audited, request, caller));
    };
    return { ...method, handle };
  });
}

/** Runs a handler. If it throws or rejects, the error is recorded before it reaches the transport. */
function runAudited(record: AuditRecord, handle: () => void | Promise<void>): void | Promise<void> {
  try {
    return handle()?.catch((reason) => record.rethrow(reason));
  } catch (reason) {
    record.rethrow(reason);
  }
}

/**
 * Records the outcome of a unary call. A write is recorded even if its client has disconnected, because every write
 * handler eventually responds whether or not the client is still there.
 */
class AuditedUnaryCall extends ForwardedUnaryCall {
  readonly record: AuditRecord;

  constructor(call: UnaryCall, record: AuditRecord) {
    super(call);
    this.record = record;
  }

  override noteKeys(keys: Iterable<AuditedKey>): void {
    this.record.replaceKeys(keys);
  }

  override reply(message: Uint8Array): void {
    this.record.endWithResponse(message);
    super.reply(message);
  }

  override replyBody(body: MessageBody): void {
    const head = body instanceof Parts ? body.head : undefined;
    this.record.end(Code.OK, "", head && responseRevision(head));
    super.replyBody(body);
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    this.record.end(code, message);
    super.fail(code, message, details);
  }
}

class AuditedStreamCall extends ForwardedStreamCall {
  readonly record: AuditRecord;

  constructor(call: StreamCall, record: AuditRecord) {
    super(call);
    this.record = record;
    this.onCancel(({ code, message }) => record.end(code, message));
  }

  override end(): void {
    this.record.end(Code.OK, "");
    super.end();
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    this.record.end(code, message);
    super.fail(code, message, details);
  }

  override refused(request: Uint8Array, error: RpcError): void {
    this.record.writeRefused(request, error);
  }

  override noteKeys(keys: Iterable<AuditedKey>): void {
    this.record.writeWatcher(keys);
  }
}

/** A stream that reads chosen keys. It is a class of its own, so that other streams' messages pass no further check. */
class ChosenStreamCall extends AuditedStreamCall {
  override send(message: Uint8Array): boolean {
    this.record.writeStart();
    return super.send(message);
  }

  override sendBody(body: MessageBody): boolean {
    this.record.writeStart();
    return super.sendBody(body);
  }
}
