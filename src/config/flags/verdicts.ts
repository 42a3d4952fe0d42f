/**
 * Keeps what is reported about settings that are not refused:
 * - A doubt is a likely slip. It is logged and shown in `status`. Templates pass such values on purpose, and an upgrade
 *   must not stop a member, so each keeps its meaning. The exception is a slip that drops a protection.
 * - Any other message is only logged. It must wait, because the log's destination is itself a setting.
 */

import type { LogFields } from "../../io/log.ts";
import { flagNamesInside, type Slip, slipIn, slipInList, SLIPS } from "../../terminal/command_line/mod.ts";
import { fileKey } from "./file_keys.ts";
import type { Flag } from "./flag.ts";
import { findFlag, FLAGS } from "./table.ts";

type Message = readonly [level: "info" | "warn", message: string, fields: LogFields];

export interface Doubt {
  /** The flag, variable or key, as the operator wrote it. */
  readonly setting: string;
  readonly slip: Slip;
  /** The setting concerns access or the backup. */
  readonly isSensitive: boolean;
}

export const SECURITY_FLAGS: readonly string[] = FLAGS
  .filter(({ name, group }) => ["Security", "Authentication", "Audit"].includes(group) || name === "backup-key-file")
  .map(({ name }) => name);

/** The flags that concern access, TLS, auditing or the backup. */
export const SENSITIVE_FLAGS: readonly string[] = FLAGS
  .filter(({ name, group, isSensitive }) => isSensitive || group === "Backup" || SECURITY_FLAGS.includes(name))
  .map(({ name }) => name);

/** A member that lacks one of these is open, or stores data unprotected, so a slip that drops one is an error. */
export const PROTECTION_FLAGS: readonly string[] = [
  "secret-file",
  "client-cert-allowed-cn",
  "console",
  "auth-oidc-issuer",
  "auth-users-file",
  "auth-guest-role",
  "audit-log",
  "audit-read-prefixes",
  "audit-strict",
  "backup-key-file",
];

/** A misplaced one of etcd's flags for mTLS leaves the member as open as one of `PROTECTION_FLAGS` does. */
export const LOSABLE_FLAGS: readonly string[] = [
  ...PROTECTION_FLAGS,
  ...["client-cert-auth", "trusted-ca-file"].flatMap((name) => [name, `peer-${name}`]),
  "client-crl-file",
  "peer-crl-file",
];

/** With these slips a flag has no value at all. */
const DROPPING: readonly Slip[] = ["empty", "joined", "swallowing"];

export class Verdicts {
  readonly #byFlag = new Map<string, Doubt>();
  readonly #messages: Message[] = [];

  log(...message: Message): void {
    this.#messages.push(message);
  }

  /** Warns of a mistake that was probably made in copying and pasting. */
  logPasted(reason: string | undefined): void {
    if (reason !== undefined) this.log("warn", "a setting may not be what it looks like", { reason });
  }

  /** Records a doubt, in place of an earlier one about the same flag. */
  doubt(flagName: string, setting: string, slip: Slip): void {
    this.#byFlag.set(flagName, { setting, slip, isSensitive: SENSITIVE_FLAGS.includes(flagName) });
  }

  /** Records that a flag has several values, unless the last one drops it, which matters more. */
  doubtRepetition(flagName: string, setting: string): void {
    if (this.dropped(flagName) === undefined) this.doubt(flagName, setting, "repeated");
  }

  /**
   * Checks a new value. A file may give a list's `entries` one by one. A secret may hold any text, and the value of one
   * of etcd's flags is checked only for a flag that it has swallowed.
   */
  check(flag: Flag, setting: string, text: string, entries: readonly string[] = text.split(",")): void {
    const lost = flagNamesInside(text).filter((name) => findFlag(name) !== undefined);
    if (lost.length > 0) {
      return this.doubt(lost.find((name) => SENSITIVE_FLAGS.includes(name)) ?? flag.name, setting, "joined");
    }
    if (!flag.isOwn) return;
    const slip = flag.kind === "list" || flag.kind === "set" ? slipInList(entries) : slipIn(text);
    if (slip === undefined || (flag.isSecret && slip !== "empty")) this.#byFlag.delete(flag.name);
    else this.doubt(flag.name, setting, slip);
  }

  /** Returns the error text if a slip has dropped this flag. */
  dropped(flagName: string): string | undefined {
    const doubt = this.#byFlag.get(flagName);
    if (doubt === undefined || !DROPPING.includes(doubt.slip)) return undefined;
    const effect = `so the member would run without --${flagName}`;
    return `${doubt.setting} ${SLIPS[doubt.slip]}, ${effect}: correct it, or remove it`;
  }

  /** Returns the error text if a setting that was meant as this flag has no effect. */
  lost(flagName: string): string | undefined {
    const doubt = this.#byFlag.get(flagName);
    if (doubt?.slip === "ineffective") return `${doubt.setting} ${SLIPS.ineffective}, or remove it`;
    if (doubt?.slip !== "unrecognized") return undefined;
    const key = fileKey(flagName)!.join(".");
    return `${doubt.setting} ${SLIPS.unrecognized}, so the member would run without that protection: ` +
      `set --${flagName} (in a configuration file, ${
        key.includes(".") ? key : `${key} at the top level`
      }), or remove it`;
  }

  doubts(): Doubt[] {
    return [...this.#byFlag.values()];
  }

  /** Returns what must be logged. A doubt's message names its setting, because the log drops repeated messages. */
  messages(): Message[] {
    const fields = { advice: "correct or remove this setting" };
    return [
      ...this.#messages,
      ...this.doubts().map(({ setting, slip }): Message => ["warn", `${setting} ${SLIPS[slip]}`, fields]),
    ];
  }
}
