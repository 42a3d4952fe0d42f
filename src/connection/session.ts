/** The context of a running command: its settings, its client and its output format. */

import { setTimeout as sleep } from "node:timers/promises";
import { timeoutSignal } from "../io/system/clock/mod.ts";
import { type Caller, type CallOptions, EtcdError } from "../client/mod.ts";
import { CLIENT_RETRY_MS } from "../base/limits.ts";
import type { Privilege } from "../base/privileges.ts";
import { type Init, KV, Maintenance, type Method, Namespaces } from "../client/messages/mod.ts";
import { CommandError, ExitCode, type Invocation } from "../terminal/command_line/mod.ts";
import { type Display, displayOf, type Kind, type Responses } from "../terminal/output/mod.ts";
import { explain, withFirstLine } from "./explain.ts";
import { openCaller } from "./open_caller.ts";
import { type ClientSettings, readSettings } from "./settings.ts";

/** Milliseconds for which a command waits for a new leader. */
const ELECTION_MS_MAX = 3000;
/** Milliseconds without a connection after which a terminal is told what the command waits for. */
const SILENT_WAIT_MS_MAX = 1000;

/** The unary RPCs, by path, that a role other than root permits by its name. */
const PRIVILEGES: ReadonlyMap<string, Privilege> = new Map([
  [KV.compact.path, "compactor"],
  [Namespaces.list.path, "monitor"],
]);

export interface SessionCallOptions extends CallOptions {
  /**
   * If true, the call is retried indefinitely as long as no member can have executed it, so that a request that the
   * user typed interactively is not lost.
   */
  readonly isPatient?: boolean;
}

/** Maintenance RPCs and serializable reads need no leader, since a member serves them from its local state. */
function needsLeader(method: Method<unknown, unknown>, request: unknown): boolean {
  const { serializable, linearizable } = request as { serializable?: boolean; linearizable?: boolean };
  const isMaintenance = Object.values(Maintenance).some(({ path }) => path === method.path);
  return !isMaintenance && serializable !== true && linearizable !== false;
}

export class Session {
  readonly settings: ClientSettings;
  readonly display: Display;
  readonly caller: Caller;
  readonly #invocation: Invocation;

  constructor(invocation: Invocation, settings: ClientSettings, display: Display) {
    this.#invocation = invocation;
    this.settings = settings;
    this.display = display;
    this.caller = openCaller(settings);
  }

  /** Calls an RPC, by default within `--command-timeout`. Throws a CommandError. */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: SessionCallOptions = this.deadline(),
    code: number = ExitCode.ERROR,
  ): Promise<Response> {
    const response = this.#announced(this.#call(method, request, options));
    return await this.checked(response, code, undefined, PRIVILEGES.get(method.path));
  }

  /** Authenticates now, if the client needs to log in. Throws a CommandError if that fails. */
  async logIn(): Promise<void> {
    const { dialTimeoutMs, commandTimeoutMs } = this.settings;
    const headers = this.caller.headers(timeoutSignal(Math.max(dialTimeoutMs, commandTimeoutMs)));
    await this.checked(this.#announced(headers), ExitCode.BAD_CONNECTION);
  }

  #announced<Result>(action: Promise<Result>): Promise<Result> {
    const { console } = this.#invocation;
    const timer = setTimeout(() => {
      if (this.caller.transport.isConnected || !console.isTerminal) return;
      console.error(`Waiting for ${this.settings.endpoints.join(", ")} to accept a connection...\n`);
    }, SILENT_WAIT_MS_MAX);
    return action.finally(() => clearTimeout(timer));
  }

  /** A member without a leader refuses the call at once, so this retries for as long as an election may take. */
  async #call<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    { isPatient = false, ...options }: SessionCallOptions,
  ): Promise<Response> {
    const untilMs = performance.now() + ELECTION_MS_MAX;
    for (let isTold = false;; isTold = true) {
      try {
        return await this.caller.call(method, request, { ...options, requiresLeader: needsLeader(method, request) });
      } catch (error) {
        const { reason, isUnsent, message } = error as EtcdError;
        const isUndone = reason === "NO_LEADER" || (isPatient && isUnsent);
        if (!isUndone || (!isPatient && performance.now() >= untilMs)) throw error;
        if (isPatient && !isTold) this.#invocation.console.error(`${message}: trying again until Ctrl-C\n`);
      }
      await sleep(CLIENT_RETRY_MS);
    }
  }

  deadline(): CallOptions {
    return { signal: timeoutSignal(this.settings.commandTimeoutMs), waitsForReady: true };
  }

  /** Turns an EtcdError into a CommandError with `code`. See `explain` for `privilege`. */
  async checked<Result>(
    action: Promise<Result>,
    code: number = ExitCode.ERROR,
    what?: string,
    privilege?: Privilege,
  ): Promise<Result> {
    try {
      return await action;
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      const text = await explain(error, this.settings, privilege);
      const message = what === undefined ? text : withFirstLine(text, (first) => `${what} (${first})`);
      throw new CommandError(code, message, { cause: error });
    }
  }

  /** Prints a response. */
  show<K extends Kind>(kind: K, shown: Responses[K]): void {
    this.#invocation.console.out(this.display.show(kind, shown));
  }

  /** Returns a session with the same settings that uses only this endpoint. */
  at(endpoint: string, { isDiagnosing = this.settings.isDiagnosing } = {}): Session {
    return new Session(this.#invocation, { ...this.settings, endpoints: [endpoint], isDiagnosing }, this.display);
  }
}

/** Throws a CommandError if the settings or the output format are invalid, or if the login fails. */
export async function openSession(
  invocation: Invocation,
  { logsIn = true, isDiagnosing = false, isLocal = false } = {},
): Promise<Session> {
  const settings = { ...await readSettings(invocation.flags, invocation.console, { isLocal }), isDiagnosing };
  const session = new Session(invocation, settings, await displayOf(invocation.flags, invocation.console));
  if (logsIn && settings.login?.kind === "password") await session.logIn();
  return session;
}
