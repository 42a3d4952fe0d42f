/** Calls a program's token function, and calls it again if it does not settle. */

import { Backoff } from "../../base/time/backoff.ts";
import { timerDelay } from "../../base/time/timers.ts";
import { wrongType } from "../arguments.ts";
import { type Signals, unlessAborted } from "../waiting.ts";

/** The first and the longest time after which an unsettled call is repeated. */
const REPEAT_MS = 15_000;
const REPEAT_MS_MAX = 60_000;

/** The calls that are made to get one token. */
interface Round {
  readonly result: Promise<void>;
  readonly backoff: Backoff;
  /** When the next call is due, by `performance.now`. */
  dueMs: number;
  repeat(): void;
}

/**
 * A call that is repeated is not given up, since it may be waiting for a person to sign in. The first token of any call
 * counts. Only the first call can fail the waiting requests, because sign-in libraries refuse a call while one is open.
 */
export class TokenFunction {
  readonly #source: () => string | Promise<string>;
  readonly #use: (token: string) => void;
  readonly #failureOf: (error: unknown) => Error;
  #round: Round | undefined;
  #waiterCount = 0;
  /** The timer runs only while a request waits, so that an idle or closed client neither calls nor stays alive. */
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** `use` gets each new token, and may throw to refuse it. `failureOf` makes the error that the waiting requests get. */
  constructor(
    source: () => string | Promise<string>,
    use: (token: string) => void,
    failureOf: (error: unknown) => Error,
  ) {
    this.#source = source;
    this.#use = use;
    this.#failureOf = failureOf;
  }

  /** Resolves once a new token is in use. All waiting requests share the calls, which continue if one is canceled. */
  async renew(...signals: Signals): Promise<void> {
    const round = this.#round ??= this.#begin();
    this.#waiterCount++;
    if (this.#timer === undefined) this.#schedule(round);
    try {
      await unlessAborted(round.result, ...signals);
    } finally {
      if (--this.#waiterCount === 0) this.#stopTimer();
    }
  }

  #begin(): Round {
    let settle: (failure?: Error) => void;
    const result = new Promise<void>((resolve, reject) => settle = (failure) => failure ? reject(failure) : resolve());
    const end = (failure?: Error): void => {
      if (this.#round !== round) return;
      this.#round = undefined;
      this.#stopTimer();
      settle(failure);
    };
    const call = async (): Promise<void> => {
      const token = await this.#ask();
      // A token that comes after its round may be older than the one in use.
      if (this.#round !== round) return;
      this.#use(token);
      end();
    };
    const backoff = new Backoff(REPEAT_MS, REPEAT_MS_MAX);
    const repeat = (): void => void call().catch(() => {});
    const round: Round = { result, backoff, dueMs: performance.now() + backoff.next(), repeat };
    call().catch((error) => end(this.#failureOf(error)));
    return round;
  }

  async #ask(): Promise<string> {
    const source = this.#source;
    const token = await source();
    if (typeof token !== "string" || token === "") throw wrongType("its result", "a string that is not empty", token);
    return token;
  }

  #schedule(round: Round): void {
    this.#timer = setTimeout(() => {
      round.dueMs = performance.now() + round.backoff.next();
      this.#schedule(round);
      round.repeat();
    }, timerDelay(round.dueMs - performance.now()));
  }

  #stopTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}
