/** Handles SIGHUP: reopens the log files, and reloads the settings that can change in a running server. */
import { isDeepStrictEqual } from "node:util";
import { type Condition, condition } from "../base/conditions/condition.ts";
import type { Config } from "./config.ts";
import { FLAGS, LOSABLE_FLAGS, SENSITIVE_FLAGS, type Settings } from "./flags/mod.ts";
import type { ProcessLogger } from "../observability/log/mod.ts";

export interface Configured {
  readonly settings: Settings;
  readonly config: Config;
}

export interface ReloadParts {
  readonly start: Configured;
  readonly log: ProcessLogger;
  /** Reads flags, environment and file again. Rejects with the reason if they cannot be used. */
  readonly readAgain: () => Promise<Configured>;
}

/** The reloadable settings of a running server. Do not cache their values, since a reload may change them. */
export class LiveConfig {
  /** Whether the last reload has failed. */
  isFailing = false;
  readonly #parts: ReloadParts;
  #current: Configured;
  /** The flags whose reloaded values take effect only after a restart. */
  #waiting: readonly string[] = [];

  constructor(parts: ReloadParts) {
    this.#parts = parts;
    this.#current = parts.start;
  }

  get atStart(): Configured {
    return this.#parts.start;
  }

  /** Reports the settings about access, TLS, auditing or the backup that wait for a restart. */
  get conditions(): Condition[] {
    const settings = this.#waiting.filter((name) => SENSITIVE_FLAGS.includes(name));
    if (settings.length === 0) return [];
    const isProtection = settings.some((name) => LOSABLE_FLAGS.includes(name));
    return [condition(isProtection ? "PROTECTION_PENDING" : "SETTING_PENDING", { settings })];
  }

  get warningUnaryMs(): number {
    return this.#current.config.warningUnaryRequestDurationMs;
  }

  get warningApplyMs(): number {
    return this.#current.config.warningApplyDurationMs;
  }

  /**
   * Reopens the server log, rereads the configuration, and applies the settings that can change without a restart.
   * Never rejects: if the new configuration is invalid, the error is logged and the current one stays in use.
   */
  async reload(): Promise<void> {
    const { start, log, readAgain } = this.#parts;
    log.reopen();
    let next: Configured;
    try {
      next = await readAgain();
      this.isFailing = false;
    } catch (error) {
      this.isFailing = true;
      log.error("cannot reload the configuration; the current one stays in use", { error });
      return;
    }
    const differsFrom = ({ settings }: Configured) => (name: string) =>
      !isDeepStrictEqual(settings.value(name), next.settings.value(name));
    const live = FLAGS.filter(({ isLive }) => isLive).map(({ name }) => name);
    const fixed = FLAGS.filter(({ isLive }) => !isLive).map(({ name }) => name);
    const changed = live.filter(differsFrom(this.#current));
    const waiting = fixed.filter(differsFrom(start));
    const logged = this.#current.settings.verdicts.messages();
    for (const [level, message, fields] of next.settings.verdicts.messages()) {
      if (!logged.some((known) => isDeepStrictEqual(known, [level, message, fields]))) log[level](message, fields);
    }
    this.#current = next;
    this.#waiting = waiting;
    log.setLevel(next.config.logLevel);
    log.info("reloaded the configuration", { changed });
    if (waiting.length > 0) log.warn("changed settings take effect only after a restart", { settings: waiting });
  }
}
