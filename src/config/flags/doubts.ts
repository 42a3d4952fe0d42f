/**
 * Collects the settings that look like slips. Templates pass such values on purpose, and an upgrade must not stop a
 * member, so each keeps its meaning and is only reported.
 */

import { flagNamesInside, type Slip, slipIn, slipInList } from "../../terminal/command_line/mod.ts";
import type { Flag } from "./flag.ts";
import { SECURITY_FLAGS } from "./near_miss.ts";
import { findFlag, FLAGS } from "./table.ts";

export interface Doubt {
  /** The flag, variable or key, as the operator wrote it. */
  readonly setting: string;
  readonly slip: Slip;
  /** The setting concerns access or the backup. */
  readonly isSensitive: boolean;
}

/** The flags that concern access or the backup. */
export const SENSITIVE_FLAGS: readonly string[] = FLAGS.map(({ name }) => name)
  .filter((name) => SECURITY_FLAGS.includes(name) || /^(?:backup|restore)-/.test(name));

export class Doubts {
  readonly #byFlag = new Map<string, Doubt>();

  /** Records a doubt, in place of an earlier one about the same flag. */
  add(flagName: string, setting: string, slip: Slip): void {
    this.#byFlag.set(flagName, { setting, slip, isSensitive: SENSITIVE_FLAGS.includes(flagName) });
  }

  /**
   * Checks a new value. A file may give a list's `entries` one by one. A secret may hold any text, and the value of one
   * of etcd's flags is checked only for a flag that it has swallowed.
   */
  check(flag: Flag, setting: string, text: string, entries: readonly string[] = text.split(",")): void {
    const lost = flagNamesInside(text).filter((name) => findFlag(name) !== undefined);
    if (lost.length > 0) this.add(lost.find((name) => SENSITIVE_FLAGS.includes(name)) ?? flag.name, setting, "joined");
    if (!flag.isOwn || lost.length > 0) return;
    const slip = flag.kind === "list" || flag.kind === "set" ? slipInList(entries) : slipIn(text);
    if (slip === undefined || (flag.isSecret && slip !== "empty")) this.#byFlag.delete(flag.name);
    else this.add(flag.name, setting, slip);
  }

  all(): Doubt[] {
    return [...this.#byFlag.values()];
  }
}
