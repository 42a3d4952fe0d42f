/** The operator's settings from flags, environment variables or a file, over the defaults of the table. */

import { pastingMistakeIn } from "../../base/text/pasted.ts";
import { hasRawBytes } from "../../base/text/raw_text.ts";
import { NOT_UTF8 } from "../../terminal/command_line/mod.ts";
import { defaultValue, type Flag, type FlagValue, readValue } from "./flag.ts";
import { findFlag } from "./table.ts";
import { effectiveGates } from "./values.ts";
import { Verdicts } from "./verdicts.ts";

/** "derived": the member has chosen the value from other settings and its machine. */
export type Source = "flag" | "environment" | "file" | "derived";

export interface Setting {
  readonly flag: Flag;
  readonly value: FlagValue;
  /** The value as the operator wrote it. */
  readonly text: string;
  readonly source: Source;
}

export class Settings {
  readonly #settings = new Map<string, Setting>();
  readonly verdicts: Verdicts = new Verdicts();
  /** Whether `placeMember` has found that the only entry of `--cluster-peers` is this member's recorded address. */
  isListOfOne = false;

  /** Replaces an earlier setting. Throws an Error with Go's text if `text` is no value of the flag. */
  set(flag: Flag, text: string, source: Source): void {
    this.setValue(flag, readValue(flag, text), text, source);
  }

  /** Sets a value that is already parsed, as when a configuration file has it in another form than the flag. */
  setValue(flag: Flag, value: FlagValue, text: string, source: Source): void {
    if (hasRawBytes(text)) throw new Error(NOT_UTF8);
    this.#settings.set(flag.name, { flag, value, text, source });
  }

  /** Removes a setting and returns it. */
  take(name: string): Setting | undefined {
    const setting = this.#settings.get(name);
    this.#settings.delete(name);
    return setting;
  }

  isSet(name: string): boolean {
    return this.#settings.has(name);
  }

  /** Returns all explicit settings, in the order in which they were first set. */
  all(): Setting[] {
    return [...this.#settings.values()];
  }

  /**
   * Describes likely copy-and-paste mistakes in values that are accepted, as in etcd. Secrets are not checked, since
   * they may contain anything.
   */
  pastingMistakes(): string[] {
    return this.all().filter(({ flag }) => !flag.isSecret)
      .flatMap(({ flag, text }) => pastingMistakeIn(`the value of --${flag.name}`, text) ?? []);
  }

  string(name: string): string {
    return this.value(name) as string;
  }

  boolean(name: string): boolean {
    return this.value(name) as boolean;
  }

  /** Returns the value of a numeric flag. Sizes are in bytes, and durations in milliseconds. */
  number(name: string): number {
    return this.value(name) as number;
  }

  list(name: string): readonly string[] {
    return this.value(name) as readonly string[];
  }

  /** Every feature gate of etcd, and whether it is on. */
  gates(): ReadonlyMap<string, boolean> {
    return effectiveGates(this.value("feature-gates") as ReadonlyMap<string, boolean>);
  }

  value(name: string): FlagValue {
    const setting = this.#settings.get(name);
    return setting === undefined ? defaultValue(findFlag(name)!) : setting.value;
  }
}
