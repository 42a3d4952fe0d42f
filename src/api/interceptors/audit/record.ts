/**
 * Writes the line of one call. Its fields are documented under "Audit log" in docs/access-control.md.
 * Recording adds about a fifth to a write's CPU time, and almost nothing to that of a read which is not chosen.
 */
import { attempt } from "../../../base/errors/attempt.ts";
import type { AuditedKey, AuditLog, SampledKind } from "../../../io/audit.ts";
import type { Clock } from "../../../io/clock.ts";
import { type Call, Code, type RpcError, statusOf, tryLater } from "../../../transport/rpc/call/mod.ts";
import type { Caller, StateFacade } from "../../../member/mod.ts";
import { responseRevision } from "../../../transport/wire/mod.ts";
import type { DeclaredMethod, ServiceMethod } from "../../service.ts";
import type { IsChosen } from "./chosen_reads.ts";
import { nameText, subjectText } from "./subject.ts";

export interface AuditOptions {
  readonly log: AuditLog;
  readonly clock: Clock;
  readonly access: StateFacade["access"];
  /** Undefined without `--audit-read-prefixes`. */
  readonly isChosen: IsChosen | undefined;
}

/** The outcome of a call. */
interface Ending {
  readonly code: Code;
  /** The error message, or empty if the call succeeded. */
  readonly error: string;
  /** The revision in the response, or 0 if it has none. */
  readonly revision: number;
  /** False if the client left before the response. */
  readonly isHeard: boolean;
}

/**
 * A read request up to this size is kept until its response, and formatted only if it is refused. A larger request is
 * formatted immediately.
 */
const AUDIT_REQUEST_KEPT_SIZE_MAX = 4 * 1024;

export const NO_AUDIT: RpcError = tryLater("AUDIT_LOG_UNAVAILABLE");

const BEGUN: Ending = { code: Code.OK, error: "", revision: 0, isHeard: true };

const CODE_NAMES = Object.fromEntries(Object.entries(Code).map(([name, code]) => [code, name]));

/** A read that ends with one of these codes does not count as refused, and so is not audited. */
const NO_REFUSALS: ReadonlySet<Code> = new Set([
  Code.OK,
  Code.CANCELED,
  Code.DEADLINE_EXCEEDED,
  Code.NOT_FOUND,
  Code.OUT_OF_RANGE,
  Code.UNAVAILABLE,
]);

/** The pending audit log line of one call. */
export class AuditRecord {
  readonly #options: AuditOptions;
  readonly #method: ServiceMethod;
  readonly #call: Call;
  readonly #caller: Caller;
  readonly #startMs: number;
  /** True for a write, which is recorded whatever its outcome, unless `writeStart` has recorded it. */
  #isChange: boolean;
  /** True for a chosen read that has yet to be recorded. */
  #isChosenRead: boolean;
  /**
   * The keys and names in the request, as the audit log records them. Most reads are never recorded, so a small read
   * request is kept as bytes, and is formatted only if the call is refused.
   */
  #subject: Uint8Array | string;
  /** The user's name at the start of the call. It is saved because a write may delete its own user. */
  readonly #username: string | undefined;
  #isEnded = false;

  constructor(options: AuditOptions, method: ServiceMethod, call: Call, caller: Caller, request: Uint8Array) {
    this.#options = options;
    this.#method = method;
    this.#call = call;
    this.#caller = caller;
    this.#isChange = isChange(method, request);
    const { isChosen } = options;
    // A unary write is recorded anyway, with any keys that it reads.
    const mayBeChosen = isChosen !== undefined && !(this.#isChange && method.kind === "unary");
    this.#isChosenRead = mayBeChosen && readsChosenKeys(method, request, isChosen);
    const isKept = !this.#isChange && !this.#isChosenRead && request.length <= AUDIT_REQUEST_KEPT_SIZE_MAX;
    this.#subject = isKept ? request.slice() : describe(method, request, isChosen);
    this.#startMs = options.clock.monotonicMs();
    this.#username = this.#isChange ? usernameOf(caller) : undefined;
  }

  get isChosenRead(): boolean {
    return this.#isChosenRead;
  }

  /**
   * Records the call's first outcome, if the call is a write, a chosen read that has succeeded, or was refused. `fields`
   * replaces the request's.
   */
  end(code: Code, error: string, revision = 0, fields?: string): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    if (!this.#isChange && NO_REFUSALS.has(code) && !(this.#isChosenRead && code === Code.OK)) return;
    const isHeard = this.#method.kind !== "unary" || !this.#call.isClosed;
    this.#write(fields ?? this.#fields(), { code, error, revision, isHeard });
  }

  /** Records the success of a unary call, if it is a write or a chosen read. */
  endWithResponse(message: Uint8Array): void {
    if (!this.#isChange && !this.#isChosenRead) return;
    const { auditResponse, descriptor } = this.#method;
    const subject = auditResponse?.(message);
    const revision = "header" in descriptor.output.field ? responseRevision(message) : 0;
    this.end(Code.OK, "", revision, subject && subjectText(subject));
  }

  /** Records a chosen read before its stream's first message, since the stream may outlast the audit log's files. */
  writeStart(): void {
    if (!this.#isChosenRead) return;
    this.#isChosenRead = this.#isChange = false;
    this.#write(this.#fields(), BEGUN);
  }

  /** Replaces the keys that the request's beginning has shown, so that no chosen read can hide in the rest. */
  replaceKeys(keys: Iterable<AuditedKey>): void {
    const { isChosen } = this.#options;
    if (isChosen !== undefined) this.#subject = subjectText({ keys }, isChosen);
  }

  /** Records a watcher of chosen keys. Throws instead while no line may be added. */
  writeWatcher(keys: Iterable<AuditedKey>): void {
    const { isChosen, log } = this.#options;
    const chosen = isChosen === undefined ? [] : [...keys].filter(isChosen);
    if (chosen.length === 0) return;
    if (!log.takesCalls) throw NO_AUDIT;
    this.#write(subjectText({ keys: chosen }), BEGUN);
  }

  /** Records the error that a handler has thrown. The transport then fails the call. */
  rethrow(reason: unknown): never {
    const { code, message } = statusOf(reason);
    this.end(code, message);
    throw reason;
  }

  /** Records one refused request of a stream that stays open. */
  writeRefused(request: Uint8Array, { code, message }: RpcError): void {
    this.#write(describe(this.#method, request), { code, error: message, revision: 0, isHeard: true });
  }

  #fields(): string {
    return typeof this.#subject === "string" ? this.#subject : describe(this.#method, this.#subject);
  }

  /** Writes the call's line to the audit log. `fields` says what the request is about, as JSON without braces. */
  #write(fields: string, { code, error, revision, isHeard }: Ending): void {
    const { log, clock } = this.#options;
    // An OIDC caller may map to several users, and which one acts depends on the request. So resolve the name again.
    const username = usernameOf(this.#caller) || this.#username || "";
    const ms = Math.round((clock.monotonicMs() - this.#startMs) * 1000) / 1000;
    const person = this.#caller.usernames?.[0];
    const personText = person === undefined ? "" : `"person":${JSON.stringify(nameText(person))},`;
    const about = fields === "" ? "" : `${fields},`;
    const revisionText = revision > 0 ? `"revision":${revision},` : "";
    const errorText = error === "" ? "" : `"error":${JSON.stringify(nameText(error))},`;
    // Build the line in one expression, because appending piece by piece takes twice as long.
    log.write(
      `"user":${JSON.stringify(username)},${personText}"proof":"${this.#caller.proof}",` +
        `"remote":"${this.#call.peer}","method":"${this.#call.path}",${about}${revisionText}` +
        `"code":"${CODE_NAMES[code]}",${errorText}${isHeard ? "" : '"unheard":true,'}"ms":${ms}`,
      username === "" ? this.#sampledKind(code) : undefined,
    );
  }

  /**
   * The audit log keeps only a sample of the calls that have no user. Returns the category in which this call is
   * sampled. Returns undefined if the call may have changed something, so that the line is always written.
   */
  #sampledKind(code: Code): SampledKind | undefined {
    if (this.#caller.refusal !== undefined) return "request";
    if (code === Code.OK) return undefined;
    if (this.#method.access === "open") return "login";
    // Check the caller again, because a stream's token may have become invalid since the stream was opened.
    return this.#options.access.checkUser(this.#caller) === undefined ? undefined : "request";
  }
}

/** Returns an empty string if the caller is not authenticated. */
function usernameOf(caller: Caller): string {
  const requester = caller.identify();
  return typeof requester === "string" ? "" : requester.username;
}

/**
 * Whether the request is a write. One that cannot be decoded to find out counts as a write; the audit log records its
 * refusal either way.
 */
function isChange({ effect }: DeclaredMethod, request: Uint8Array): boolean {
  return attempt(() => (typeof effect === "function" ? effect(request) : effect) === "write") ?? true;
}

/** A stream's watchers do not count here, because each is recorded when it is created. */
function readsChosenKeys({ audit, kind }: ServiceMethod, request: Uint8Array, isChosen: IsChosen): boolean {
  const counts = (operation: AuditedKey): boolean =>
    (kind === "unary" || operation.use !== "watch") && isChosen(operation);
  return attempt(() => [...audit?.(request).keys ?? []].some(counts)) ?? false;
}

/** Returns the audit fields of a request, or an empty string if it is malformed. */
export function describe({ audit }: DeclaredMethod, request: Uint8Array, isChosen?: IsChosen): string {
  return audit === undefined ? "" : attempt(() => subjectText(audit(request), isChosen)) ?? "";
}
