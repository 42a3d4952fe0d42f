/** Manages the client's auth token, and gets a new one when a server refuses the old one. */

import { type Endpoints, probe } from "../failover/mod.ts";
import { EtcdError, isMomentary } from "../error.ts";
import { ETCDSERVERPB_AUTH_AUTHENTICATE } from "../messages/gen/paths/mod.ts";
import { AuthenticateRequest, AuthenticateResponse } from "../messages/mod.ts";
import { TokenFunction } from "./token_function.ts";
import { callUnary, type Headers } from "../transport.ts";
import { pause, unlessAborted } from "../waiting.ts";

export interface LoginOptions {
  /** The user name. The client logs in with it and `password`, and again when its token has expired. */
  readonly user?: string;
  readonly password?: string;
  /**
   * An auth token, instead of user and password. A function is called for the first token, and again when a server
   * refuses the token. If it throws or returns a refused token, a request fails, while a running watch or observer
   * retries for a minute. If it has not settled after 15 s, it is called again at growing intervals while a request
   * waits, and the first token counts.
   */
  readonly token?: string | (() => string | Promise<string>);
  /** Gets the token of each login with `password`. A page stores it, and passes it as `token` after a reload. */
  readonly onToken?: (token: string) => void;
}

/** One request gets at most this many new tokens from a token function. More would only load the identity provider. */
const RENEWALS_MAX = 2;

/** The error reason if users or roles have changed since the token was issued. */
const OLD_REVISION = "REVISION_OF_AUTH_STORE_IS_OLD";
const TOKEN_ERRORS: readonly string[] = [
  OLD_REVISION,
  "INVALID_AUTH_TOKEN",
  "USER_NAME_IS_EMPTY",
  "WATCH_TOKEN_ENDED",
];

/** Whether the server has refused the token, rather than the request itself. */
export function isTokenError(error: EtcdError): boolean {
  return TOKEN_ERRORS.includes(error.reason);
}

export class Login {
  readonly #endpoints: Endpoints;
  readonly #options: LoginOptions;
  /** The current token. It is empty before the login, or if none is needed. */
  token = "";
  #headers: Headers = [];
  #isDue: boolean;
  readonly #function: TokenFunction | undefined;
  /** The login with a password that is in progress. */
  #running: Promise<void> | undefined;
  /** The errors that report an exception or an invalid result of the token function. */
  readonly #failures = new WeakSet<object>();
  #pausing: Promise<void> | undefined;
  #probing: Promise<unknown> | undefined;
  /** How many probes of `pauseTogether` have reached a member. */
  reachedCount = 0;

  constructor(endpoints: Endpoints, options: LoginOptions) {
    this.#endpoints = endpoints;
    this.#options = options;
    if (typeof options.token === "string") this.#use(options.token);
    if (typeof options.token === "function") {
      const use = (token: string): void => {
        this.#use(token);
        this.#isDue = false;
      };
      this.#function = new TokenFunction(options.token, use, (error) => this.#failureOf(error));
    }
    this.#isDue = this.#hasPassword || this.#function !== undefined;
  }

  /** Sets the token. Throws a TypeError for an invalid one, because the error from `fetch` would reveal the token. */
  #use(token: string): void {
    if (/[^\x20-\x7e]/.test(token.trim())) throw new TypeError("the token must be one line of ASCII text");
    this.token = token.trim();
    this.#headers = this.token === "" ? [] : [["token", this.token]];
  }

  get #hasPassword(): boolean {
    const { user, password, token } = this.#options;
    return typeof user === "string" && typeof password === "string" && !token;
  }

  /** Takes over the token of `other`, which saves a login while that token is valid. */
  adopt(other: Login): void {
    this.#use(other.token);
    this.#isDue = other.#isDue;
  }

  /**
   * Returns the authentication headers for a call. Logs in first if necessary, and retries unreachable servers for
   * `timeoutMs`. Rejects with an EtcdError.
   */
  async headers(
    signal: AbortSignal | undefined,
    timeoutMs: number = this.#endpoints.connectTimeoutMs,
  ): Promise<Headers> {
    if (this.#isDue && this.#function !== undefined) {
      await this.#function.renew(signal, this.#endpoints.closed);
    } else if (this.#isDue) {
      // All waiting calls share one login, which continues even if one of them is canceled.
      this.#running ??= this.#run(timeoutMs).finally(() => this.#running = undefined);
      await unlessAborted(this.#running, signal, this.#endpoints.closed);
    }
    return this.#headers;
  }

  #failureOf(error: unknown): EtcdError {
    const text = `the token function failed: ${(error as Error)?.message}`;
    const failure = new EtcdError("UNAUTHENTICATED", text, { cause: error });
    this.#failures.add(failure);
    return failure;
  }

  async #run(timeoutMs: number): Promise<void> {
    const bytes = AuthenticateRequest.encode({ name: this.#options.user, password: this.#options.password });
    try {
      const reply = await this.#endpoints.attempt({
        call: (transport, headers, patienceMs) =>
          callUnary(transport, ETCDSERVERPB_AUTH_AUTHENTICATE, bytes, headers, undefined, patienceMs),
        repeatsAt: (error) => isMomentary(error) ? "next" : undefined,
        isRepeatable: true,
        sinceMs: performance.now() + timeoutMs - this.#endpoints.connectTimeoutMs,
      });
      this.#use(AuthenticateResponse.decode(reply).token);
    } catch (error) {
      // Without authentication no token is needed.
      if (!(error instanceof EtcdError) || error.reason !== "AUTHENTICATION_IS_NOT_ENABLED") throw error;
      this.#use("");
    }
    this.#isDue = false;
    try {
      if (this.token !== "") this.#options.onToken?.(this.token);
    } catch (cause) {
      throw new EtcdError("UNAUTHENTICATED", `onToken failed: ${(cause as Error)?.message}`, { cause });
    }
  }

  /**
   * Handles a request that was refused with the headers `shown`, after `refusals` earlier refusals. Schedules a new
   * login if possible, and returns whether to retry the request.
   */
  renews(error: EtcdError, shown: Headers, refusals: number): boolean {
    if (!isTokenError(error)) return false;
    // While users are being changed, etcd may refuse a client that authenticates by certificate. Such a client has no
    // token to renew, and simply retries.
    const hasFunction = this.#function !== undefined;
    if (!hasFunction && !this.#hasPassword) return error.reason === OLD_REVISION && this.token === "";
    // Skip the login if another call has caused one meanwhile, even if that has returned the same token.
    if (this.#headers === shown) this.#isDue = true;
    return !hasFunction || refusals < RENEWALS_MAX;
  }

  /** Whether the token function has failed, or a server has refused its token. A write may wrap the first error. */
  blamesFunction(error: EtcdError): boolean {
    const hasFailed = this.#failures.has(error) || this.#failures.has(error.cause as object);
    return hasFailed || (this.#function !== undefined && isTokenError(error));
  }

  /**
   * Waits for `ms`, or joins the pause that is running, so that all handles retry together and share one call of the
   * token function. Meanwhile, one probe of each endpoint finds out whether a member is reachable.
   */
  pauseTogether(ms: number, signal: AbortSignal | undefined): Promise<void> {
    const endpoints = this.#endpoints;
    this.#probing ??= endpoints.attempt({
      call: probe,
      repeatsAt: () => "next",
      isRepeatable: true,
      sinceMs: -Infinity,
    })
      .then(() => this.reachedCount++, () => {}).finally(() => this.#probing = undefined);
    this.#pausing ??= pause(ms, endpoints.closed).finally(() => this.#pausing = undefined);
    return unlessAborted(this.#pausing, signal);
  }
}
