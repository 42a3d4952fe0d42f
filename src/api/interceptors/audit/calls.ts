import {
  type Call,
  Code,
  ForwardedStreamCall,
  ForwardedUnaryCall,
  type MessageBody,
  type RpcError,
  statusOf,
  type StreamCall,
  tryLater,
  type UnaryCall,
} from "../../../transport/rpc/call/mod.ts";
import type { Caller } from "../../../member/mod.ts";
import { Parts, responseRevision } from "../../../transport/wire/mod.ts";
import type { DeclaredMethod, ServiceMethod } from "../../service.ts";
import { type AuditOptions, AuditRecord, isRefusal } from "./record.ts";
import { subjectText } from "./subject.ts";

/**
 * A read request up to this size is kept until its response, and formatted only if it is refused. A larger request is
 * formatted immediately.
 */
const AUDIT_REQUEST_KEPT_SIZE_MAX = 4 * 1024;

const NO_AUDIT = tryLater("AUDIT_LOG_UNAVAILABLE");

/** Records every write, and every call that is refused. */
export function withAudit(methods: readonly ServiceMethod[], options: AuditOptions): ServiceMethod[] {
  return methods.map((method): ServiceMethod => {
    if (method.effect === "none") return method;
    const checkLog = ({ part }: Call): void => {
      if (!method.isExemptFromLimits && !part?.isRenewal && !options.log.takesCalls) throw NO_AUDIT;
    };
    if (method.kind === "unary") {
      const handle = (call: UnaryCall, request: Uint8Array, caller: Caller) => {
        checkLog(call);
        const subject = new Subject(method, request),
          record = new AuditRecord(options, method, call, caller, subject.isChange);
        const audited = new AuditedUnaryCall(call, record, subject, method);
        return runAudited(audited, () => method.handle(audited, request, caller));
      };
      return { ...method, handle };
    }
    const handle = (call: StreamCall, request: Uint8Array, caller: Caller) => {
      checkLog(call);
      const subject = new Subject(method, request),
        record = new AuditRecord(options, method, call, caller, subject.isChange);
      const audited = new AuditedStreamCall(call, record, subject, method);
      return runAudited(audited, () => method.handle(audited, request, caller));
    };
    return { ...method, handle };
  });
}

/**
 * The keys and names in a request, as the audit log records them. Most reads are never recorded, so a small read
 * request is kept as bytes, and is formatted only if the call is refused.
 */
class Subject {
  readonly isChange: boolean;
  readonly #method: DeclaredMethod;
  readonly #kept: Uint8Array | string;

  constructor(method: DeclaredMethod, request: Uint8Array) {
    this.#method = method;
    this.isChange = isChange(method, request);
    const isKept = !this.isChange && request.length <= AUDIT_REQUEST_KEPT_SIZE_MAX;
    this.#kept = isKept ? request.slice() : describe(method, request);
  }

  get fields(): string {
    return typeof this.#kept === "string" ? this.#kept : describe(this.#method, this.#kept);
  }
}

/**
 * Whether the request is a write. One that cannot be decoded to find out counts as a write; the audit log records its
 * refusal either way.
 */
function isChange({ effect }: DeclaredMethod, request: Uint8Array): boolean {
  try {
    return (typeof effect === "function" ? effect(request) : effect) === "write";
  } catch {
    return true;
  }
}

/** Returns the audit fields of a request, or an empty string if it is malformed. */
function describe({ audit }: DeclaredMethod, request: Uint8Array): string {
  try {
    return audit === undefined ? "" : subjectText(audit(request));
  } catch {
    return "";
  }
}

/** Runs a handler. If it throws or rejects, the error is recorded before it reaches the transport. */
function runAudited(
  call: AuditedUnaryCall | AuditedStreamCall,
  handle: () => void | Promise<void>,
): void | Promise<void> {
  try {
    return handle()?.catch((reason) => call.rethrow(reason));
  } catch (reason) {
    call.rethrow(reason);
  }
}

/**
 * Records the outcome of a unary call. A write is recorded even if its client has disconnected, because every write
 * handler eventually responds whether or not the client is still there.
 */
class AuditedUnaryCall extends ForwardedUnaryCall {
  readonly #record: AuditRecord;
  readonly #subject: Subject;
  readonly #method: DeclaredMethod;
  #isWritten = false;

  constructor(call: UnaryCall, record: AuditRecord, subject: Subject, method: DeclaredMethod) {
    super(call);
    this.#record = record;
    this.#subject = subject;
    this.#method = method;
  }

  rethrow(reason: unknown): never {
    const { code, message } = statusOf(reason);
    this.#end(code, message);
    throw reason;
  }

  override reply(message: Uint8Array): void {
    if (this.#subject.isChange) {
      const chosen = this.#method.auditResponse?.(message);
      this.#end(Code.OK, "", responseRevision(message), chosen && subjectText(chosen));
    }
    super.reply(message);
  }

  override replyBody(body: MessageBody): void {
    const head = body instanceof Parts ? body.head : undefined;
    this.#end(Code.OK, "", head && responseRevision(head));
    super.replyBody(body);
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    this.#end(code, message);
    super.fail(code, message, details);
  }

  #end(code: Code, error: string, revision = 0, fields?: string): void {
    if (this.#isWritten) return;
    this.#isWritten = true;
    if (!this.#subject.isChange && !isRefusal(code)) return;
    const isHeard = !this.target.isClosed;
    this.#record.write(fields ?? this.#subject.fields, { code, error, revision, isHeard });
  }
}

class AuditedStreamCall extends ForwardedStreamCall {
  readonly #record: AuditRecord;
  readonly #subject: Subject;
  readonly #method: DeclaredMethod;
  #isWritten = false;

  constructor(call: StreamCall, record: AuditRecord, subject: Subject, method: DeclaredMethod) {
    super(call);
    this.#record = record;
    this.#subject = subject;
    this.#method = method;
    this.onCancel(({ code, message }) => this.#end(code, message));
  }

  rethrow(reason: unknown): never {
    const { code, message } = statusOf(reason);
    this.#end(code, message);
    throw reason;
  }

  override end(): void {
    this.#end(Code.OK, "");
    super.end();
  }

  override fail(code: Code, message: string, details?: Uint8Array): void {
    this.#end(code, message);
    super.fail(code, message, details);
  }

  override refused(request: Uint8Array, { code, message }: RpcError): void {
    this.#record.write(describe(this.#method, request), { code, error: message, revision: 0, isHeard: true });
  }

  #end(code: Code, error: string): void {
    if (this.#isWritten) return;
    this.#isWritten = true;
    if (!this.#subject.isChange && !isRefusal(code)) return;
    this.#record.write(this.#subject.fields, { code, error, revision: 0, isHeard: true });
  }
}
