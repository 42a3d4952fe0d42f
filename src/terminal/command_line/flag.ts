/** Flags of the tools: what they are called, and their values as Go's pflag package reads them. */

import { durationProblem, parseDuration } from "../../base/text/duration.ts";
import { hasRawBytes } from "../../base/text/raw_text.ts";
import { parseBool, parseInteger } from "../../base/text/scalars.ts";
import { readList } from "./slips.ts";
import { DURATION_FORM, parseWithUnit, UNIT_FORMS } from "./units.ts";

export type FlagKind = "bool" | "duration" | "int" | "int64" | "uint64" | "string" | "strings";

/** The parsed value of a flag. Integers lose no precision, and durations are in milliseconds. */
export type FlagValue = boolean | number | bigint | string | readonly string[];

/** The value of a flag that is not given and declares no default. */
export const ZERO_VALUES: Readonly<Record<FlagKind, FlagValue>> = {
  bool: false,
  duration: 0,
  int: 0n,
  int64: 0n,
  uint64: 0n,
  string: "",
  strings: [],
};

/** The shell completion of a value: names that are fetched from a member, file names, or a fixed list. */
export type Completed = "file" | "key" | "lease" | "member" | "namespace" | "role" | "user" | readonly string[];

export interface Flag {
  readonly name: string;
  /** One letter: "w" for -w. */
  readonly shorthand?: string;
  readonly kind: FlagKind;
  /** Absent if the default is the zero value of the flag's kind. */
  readonly defaultValue?: FlagValue;
  readonly usage: string;
  readonly completes?: Completed;
  /** The flag's value is a key, so it need not be UTF-8. The command reads it with `rawBytes`. */
  readonly takesBytes?: boolean;
  /** Not shown in the usage of a command. */
  readonly isHidden?: boolean;
  /** etcd's tools lack this flag. Its value is checked for slips, and the error for a bad size omits Go's text. */
  readonly isOwn?: boolean;
  /**
   * This own flag selects what the command reads or changes, so an empty value is refused. For other
   * flags that is only a warning, because scripts pass such values on purpose.
   */
  readonly isSelector?: boolean;
}

/** An invalid flag value, with Go's error text. */
export class FlagError extends Error {
  override name = "FlagError";
}

export const NOT_UTF8 = "it is not valid UTF-8; only keys and values may hold other bytes";

/** Parses a flag's value. Throws a FlagError with Go's error message if the value is invalid. */
export function readFlagValue(flag: Flag, text: string): FlagValue {
  const { kind, takesBytes } = flag;
  if (!takesBytes && hasRawBytes(text)) throw new FlagError(NOT_UTF8);
  switch (kind) {
    case "string":
      return text;
    case "strings":
      return flag.isOwn ? readList(text.split(",")) : text === "" ? [] : text.split(",");
    case "bool":
      if (parseBool(text) !== undefined) return parseBool(text)!;
      throw new FlagError(`strconv.ParseBool: parsing ${JSON.stringify(text)}: invalid syntax`);
    case "duration": {
      const milliseconds = parseDuration(text);
      if (milliseconds === undefined) throw new FlagError(`${durationProblem(text)}\nUse ${DURATION_FORM}.`);
      return milliseconds;
    }
    case "int":
    case "int64":
      return readInteger(flag, "Int", text);
    case "uint64":
      return readInteger(flag, "Uint", text);
  }
}

/**
 * Parses an integer like Go's strconv with base 0: decimal, or with the prefix 0x, 0o, 0b or 0. A flag whose name says
 * size or TTL also takes a unit.
 */
function readInteger({ name, isOwn }: Flag, type: "Int" | "Uint", text: string): bigint {
  const value = parseInteger(text, 0, type);
  if (typeof value === "bigint") return value;
  const unit = /-(?:bytes|size)$/.test(name) ? "bytes" : /(?:^|-)ttl$/.test(name) ? "s" : undefined;
  const amount = unit && parseWithUnit(text, unit);
  if (amount !== undefined) return BigInt(amount);
  if (isOwn && unit) throw new FlagError(`use ${UNIT_FORMS[unit]}`);
  const advice = unit ? `\nUse ${UNIT_FORMS[unit]}.` : "";
  throw new FlagError(`strconv.Parse${type}: parsing ${JSON.stringify(text)}: ${value}${advice}`);
}
