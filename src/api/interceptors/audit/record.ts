/**
 * Writes the line of one call. Its fields are documented under "Audit log" in docs/access-control.md.
 * Recording adds about a fifth to a write's CPU time, and almost nothing to a read's.
 */
import type { AuditLog, SampledKind } from "../../../io/audit.ts";
import type { Clock } from "../../../io/clock.ts";
import { type Call, Code } from "../../../transport/rpc/call/mod.ts";
import type { Caller, StateFacade } from "../../../member/mod.ts";
import type { DeclaredMethod } from "../../service.ts";
import { nameText } from "./subject.ts";

export interface AuditOptions {
  readonly log: AuditLog;
  readonly clock: Clock;
  readonly access: StateFacade["access"];
}

/** The outcome of a call. */
export interface Ending {
  readonly code: Code;
  /** The error message, or empty if the call succeeded. */
  readonly error: string;
  /** The revision in the response, or 0 if it has none. */
  readonly revision: number;
  /** False if the client left before the response. */
  readonly isHeard: boolean;
}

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

export function isRefusal(code: Code): boolean {
  return !NO_REFUSALS.has(code);
}

/** The pending audit log line of one call. */
export class AuditRecord {
  readonly #options: AuditOptions;
  readonly #method: DeclaredMethod;
  readonly #call: Call;
  readonly #caller: Caller;
  readonly #startMs: number;
  /** The user's name at the start of the call. It is saved because a write may delete its own user. */
  readonly #username: string | undefined;

  /** `isChange` is true for a write, which is recorded whatever its outcome. */
  constructor(options: AuditOptions, method: DeclaredMethod, call: Call, caller: Caller, isChange: boolean) {
    this.#options = options;
    this.#method = method;
    this.#call = call;
    this.#caller = caller;
    this.#startMs = options.clock.monotonicMs();
    this.#username = isChange ? usernameOf(caller) : undefined;
  }

  /** Writes the call's line to the audit log. `fields` says what the request is about, as JSON without braces. */
  write(fields: string, { code, error, revision, isHeard }: Ending): void {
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
