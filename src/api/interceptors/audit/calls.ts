import {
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
import { hasOwnLane } from "../client_limits.ts";
import type { ServiceMethod } from "../../service.ts";
import { type AuditOptions, AuditRecord, isRefusal } from "./record.ts";
import { type AuditedMethod, auditedMethod } from "./requests.ts";

/** Requests of reads that are kept until their response, in case that is a refusal; of a larger one its text is made at once. */
const AUDIT_REQUEST_KEPT_SIZE_MAX = 4 * 1024;

const NO_AUDIT = tryLater("AUDIT_LOG_UNAVAILABLE");

/** The same methods, writing down every change, and whatever is refused. */
export function withAudit(methods: readonly ServiceMethod[], options: AuditOptions): ServiceMethod[] {
  return methods.map((method): ServiceMethod => {
    const audited = auditedMethod(method.path);
    if (audited === undefined) return method;
    const { log } = options;
    const mayWait = !hasOwnLane(method.path);
    const checkLog = () => {
      if (mayWait && !log.takesCalls) throw NO_AUDIT;
    };
    // One case per shape of a call: their handlers differ in type.
    switch (method.kind) {
      case "unary": {
        const handle = (call: UnaryCall, request: Uint8Array, caller: Caller) => {
          checkLog();
          const subject = new Subject(audited, request);
          const record = new AuditRecord(options, call, caller, subject.isChange);
          const own = new AuditedUnaryCall(call, record, subject, audited);
          return watched(own, () => method.handle(own, request, caller));
        };
        return { ...method, handle };
      }
      case "server_streaming": {
        const handle = (call: StreamCall, request: Uint8Array, caller: Caller) => {
          checkLog();
          const subject = new Subject(audited, request);
          const record = new AuditRecord(options, call, caller, subject.isChange);
          const own = new AuditedStreamCall(call, record, subject, audited);
          return watched(own, () => method.handle(own, request, caller));
        };
        return { ...method, handle };
      }
      default: {
        const handle = (call: StreamCall, caller: Caller) => {
          checkLog();
          const own = new AuditedStreamCall(call, new AuditRecord(options, call, caller, false), undefined, audited);
          return watched(own, () => method.handle(own, caller));
        };
        return { ...method, handle };
      }
    }
  });
}

/** What a request is about. Of a read the text is made only when it is needed, since most of them are never written down. */
class Subject {
  readonly isChange: boolean;
  readonly #audited: AuditedMethod;
  readonly #kept: Uint8Array | undefined;
  readonly #fields: string | undefined;

  constructor(audited: AuditedMethod, request: Uint8Array) {
    this.#audited = audited;
    this.isChange = isChange(audited, request);
    const isKept = !this.isChange && request.length <= AUDIT_REQUEST_KEPT_SIZE_MAX;
    this.#kept = isKept ? request.slice() : undefined;
    this.#fields = isKept ? undefined : describe(audited, request);
  }

  get fields(): string {
    return this.#fields ?? describe(this.#audited, this.#kept!);
  }
}

/** A malformed request counts as a change: its refusal is written down either way. */
function isChange({ isChange }: AuditedMethod, request: Uint8Array): boolean {
  if (typeof isChange === "boolean") return isChange;
  try {
    return isChange(request);
  } catch {
    return true;
  }
}

/** Of a malformed request there is nothing to say. */
function describe({ describe }: AuditedMethod, request: Uint8Array): string {
  try {
    return describe(request);
  } catch {
    return "";
  }
}

/** Runs a handler. What it throws or rejects with is written down before the transport hears of it. */
function watched(call: AuditedUnaryCall | AuditedStreamCall, handle: () => void | Promise<void>): void | Promise<void> {
  try {
    return handle()?.catch((reason) => call.rethrow(reason));
  } catch (reason) {
    call.rethrow(reason);
  }
}

/**
 * A change is written down with what became of it, also where its client has left meanwhile: every handler of one responds in the
 * end, whether or not a client listens.
 */
class AuditedUnaryCall extends ForwardedUnaryCall {
  readonly #record: AuditRecord;
  readonly #subject: Subject;
  readonly #audited: AuditedMethod;
  #isWritten = false;

  constructor(call: UnaryCall, record: AuditRecord, subject: Subject, audited: AuditedMethod) {
    super(call);
    this.#record = record;
    this.#subject = subject;
    this.#audited = audited;
  }

  rethrow(reason: unknown): never {
    const { code, message } = statusOf(reason);
    this.#end(code, message);
    throw reason;
  }

  override reply(message: Uint8Array): void {
    if (this.#subject.isChange) {
      this.#end(Code.OK, "", responseRevision(message), this.#audited.describeResponse?.(message));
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
  /** Undefined: the client sends many requests. */
  readonly #subject: Subject | undefined;
  readonly #audited: AuditedMethod;
  #isWritten = false;

  constructor(call: StreamCall, record: AuditRecord, subject: Subject | undefined, audited: AuditedMethod) {
    super(call);
    this.#record = record;
    this.#subject = subject;
    this.#audited = audited;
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
    this.#record.write(describe(this.#audited, request), { code, error: message, revision: 0, isHeard: true });
  }

  #end(code: Code, error: string): void {
    if (this.#isWritten) return;
    this.#isWritten = true;
    if (this.#subject?.isChange !== true && !isRefusal(code)) return;
    this.#record.write(this.#subject?.fields ?? "", { code, error, revision: 0, isHeard: true });
  }
}
