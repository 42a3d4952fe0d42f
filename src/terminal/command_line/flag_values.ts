import { type Flag, type FlagValue, ZERO_VALUES } from "./flag.ts";

/** The flags of a command with what they were set to. */
export class FlagValues {
  readonly #flags = new Map<string, Flag>();
  readonly #values = new Map<string, FlagValue>();

  /** How many arguments stand before a "--"; undefined where there is none. */
  countBeforeDash: number | undefined;
  /** Sentences about values that were accepted, but look like slips. */
  readonly warnings: string[] = [];

  constructor(flags: readonly Flag[]) {
    for (const flag of flags) this.#flags.set(flag.name, flag);
  }

  /** Returns all flags, sorted by name. */
  flags(): Flag[] {
    return [...this.#flags.values()].sort((a, b) => a.name < b.name ? -1 : 1);
  }

  find(name: string): Flag | undefined {
    return this.#flags.get(name);
  }

  findShorthand(letter: string): Flag | undefined {
    for (const flag of this.#flags.values()) if (flag.shorthand === letter) return flag;
    return undefined;
  }

  /** Sets a flag to `value`, which must match the flag's kind. A repeated list flag appends to its earlier values. */
  set(flag: Flag, value: FlagValue): void {
    const earlier = this.#values.get(flag.name);
    const isList = flag.kind === "strings" && earlier !== undefined;
    this.#values.set(flag.name, isList ? [...earlier as string[], ...value as string[]] : value);
  }

  isSet(name: string): boolean {
    return this.#values.has(name);
  }

  string(name: string): string {
    return this.value(name) as string;
  }

  strings(name: string): readonly string[] {
    return this.value(name) as readonly string[];
  }

  boolean(name: string): boolean {
    return this.value(name) as boolean;
  }

  integer(name: string): bigint {
    return this.value(name) as bigint;
  }

  /** Returns the duration in milliseconds. */
  duration(name: string): number {
    return this.value(name) as number;
  }

  value(name: string): FlagValue {
    const flag = this.#flags.get(name);
    if (flag === undefined) throw new Error(`this command has no flag ${name}`);
    return this.#values.get(name) ?? flag.defaultValue ?? ZERO_VALUES[flag.kind];
  }
}
