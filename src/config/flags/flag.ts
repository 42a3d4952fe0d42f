/** The declaration of a flag in table.ts, and the parsers for each kind of flag. */

import type * as v from "valibot";
import { parseOrigin } from "../../base/text/header_values.ts";
import { parseInteger } from "../../base/text/scalars.ts";
import { pastingMistakeIn, withCause } from "../../base/text/pasted.ts";
import { parseSize } from "../../base/text/size.ts";
import { DURATION_FORM, parseWithUnit, readList, type Unit, UNIT_FORMS } from "../../terminal/command_line/mod.ts";
import { readBool, readDuration, readFeatureGates, readInteger, readStringSet, readUrls } from "./values.ts";

/** Determines how a flag's value is parsed. */
export type FlagKind =
  | "string"
  | "bool"
  | "uint"
  | "uint32"
  | "int"
  | "duration"
  /** Bytes, with or without a unit. */
  | "size"
  /** Comma-separated URLs, as a sorted set. */
  | "urls"
  /** Comma-separated CORS origins, or "own", "localhost" or "*". */
  | "origins"
  /** Comma-separated texts, as a sorted set. */
  | "set"
  /** Comma-separated texts in the order given. */
  | "list"
  /** One of `choices`. */
  | "choice"
  /** Some of `choices`, comma-separated. */
  | "choices"
  | "gates"
  /** A flag of an older etcd that does nothing but warn. */
  | "ignored";

export type FlagValue = string | boolean | number | readonly string[] | ReadonlyMap<string, boolean>;

export interface Flag {
  readonly name: string;
  readonly kind: FlagKind;
  /** The default value in command-line syntax, as etcd writes it. */
  readonly defaultText: string;
  /** etcd's default, if it differs from Keelson's. */
  readonly etcdDefault?: string;
  readonly group: string;
  readonly help: string;
  /** The allowed values. For the kinds "uint" and "string", these are only the words with a special meaning. */
  readonly choices?: readonly string[];
  /** The unit of a plain integer. If this is set, the value may also be written with a unit, such as 2s or 8GB. */
  readonly unit?: Unit;
  /** etcd has no such flag. */
  readonly isOwn?: boolean;
  /** An empty list restricts nothing, so a list of only empty entries is kept as it is, and matches no client. */
  readonly allowsAllIfEmpty?: boolean;
  /** The flag's value is kept out of the log and of `keelson config`. */
  readonly isSecret?: boolean;
  /** The flag concerns access, TLS or the backup, although its group does not. See `SENSITIVE_FLAGS`. */
  readonly isSensitive?: boolean;
  /** SIGHUP reloads this flag from the configuration file. */
  readonly isLive?: boolean;
  /**
   * Validates the value and turns it into what `Config` holds. If the schema's error message begins with "must", the
   * flag's name is put before it. Without a schema, only a negative number is refused.
   */
  readonly schema?: v.GenericSchema;
}

type Options = Omit<Flag, "name" | "kind" | "defaultText" | "group" | "help">;

type Declare = <const Name extends string, Kind extends FlagKind, const Rest extends Options = Options>(
  name: Name,
  kind: Kind,
  defaultText: string,
  help: string,
  rest?: Rest,
) => Flag & { readonly name: Name; readonly kind: Kind } & Rest;

/** Declares a flag of etcd. */
export const etcd: Declare = (name, kind, defaultText, help, rest) => (
  { name, kind, defaultText, help, group: "", ...rest! }
);

/** Declares a flag that etcd does not have. */
export const own: Declare = (...row) => ({ ...etcd(...row), isOwn: true });

export function group<Row extends Flag>(title: string, rows: readonly Row[]): Row[] {
  return rows.map((row) => ({ ...row, group: title }));
}

export function defaultValue(flag: Flag): FlagValue {
  const isEmptyList = flag.defaultText === "" && (flag.kind === "urls" || flag.kind === "set");
  return isEmptyList ? [] : readValue(flag, flag.defaultText);
}

/** Parses a flag's value. Throws with Go's error message and a hint at the accepted format. */
export function readValue(flag: Flag, text: string): FlagValue {
  try {
    return readKind(flag, text);
  } catch (error) {
    const amount = flag.unit && parseWithUnit(text, flag.unit);
    if (amount !== undefined) return amount;
    const form = formOf(flag);
    const advice = pastingMistakeIn("the value", text) ?? (form && `use ${form}`);
    throw new Error(withCause((error as Error).message, advice));
  }
}

const FORMS: Partial<Record<FlagKind, string>> = {
  bool: "true or false",
  uint: "an integer of at least 0",
  int: "an integer",
  duration: DURATION_FORM,
  size: UNIT_FORMS.bytes,
};

export function formOf({ kind, unit, choices }: Flag): string | undefined {
  if (unit !== undefined) return UNIT_FORMS[unit];
  return [choices ?? [], FORMS[kind] ?? []].flat().join(" or ") || undefined;
}

/** Returns the fixed words that a flag accepts, such as its modes. */
export function keywordsOf({ choices, schema }: Flag): readonly string[] {
  return choices ?? (schema?.type === "picklist" ? (schema as v.PicklistSchema<string[], undefined>).options : []);
}

function readKind(flag: Flag, text: string): FlagValue {
  switch (flag.kind) {
    case "string":
      return text;
    case "bool":
      return readBool(text);
    case "uint":
      return flag.choices?.includes(text) ? text : readInteger(text, "Uint");
    case "uint32":
      return readUint32(text);
    case "int":
      return readInteger(text, "Int");
    case "duration":
      return readDuration(text);
    case "size":
      return text === "" ? defaultValue(flag) : readSize(text);
    case "urls":
      // etcd takes an empty text for "leave the default".
      return text === "" ? defaultValue(flag) : readUrls(text);
    case "origins":
      return readOrigins(text);
    case "set":
      return readStringSet(entriesOf(flag, text.split(",")));
    case "list":
      return text === "" ? [] : entriesOf(flag, text.split(","));
    case "choice":
      if (!flag.choices!.includes(text)) throw new Error("invalid value");
      return text;
    case "choices": {
      const values = text.split(",");
      for (const value of values) {
        if (!flag.choices!.includes(value)) throw new Error(`invalid value ${JSON.stringify(value)}`);
      }
      return values;
    }
    case "gates":
      return readFeatureGates(text);
    case "ignored":
      return text;
  }
}

/** Returns the entries of a list or set. Those of etcd's flags stay as they are written. */
export function entriesOf(flag: Flag, written: readonly string[]): readonly string[] {
  const entries = flag.isOwn ? readList(written) : written;
  return entries.length === 0 && flag.allowsAllIfEmpty ? written : entries;
}

/** For uint32 flags only, etcd's error includes the full text of Go's strconv. */
function readUint32(text: string): number {
  const value = parseInteger(text, 0, "Uint");
  if (typeof value === "bigint" && value < 2 ** 32) return Number(value);
  const reason = typeof value === "string" ? value : "value out of range";
  throw new Error(`strconv.ParseUint: parsing ${JSON.stringify(text)}: ${reason}`);
}

function readSize(text: string): number {
  const size = parseSize(text);
  if (size === undefined) throw new Error("parse error");
  return size;
}

/**
 * Parses CORS origins and the keywords "*", "own" and "localhost". Any other entry is accepted or refused as in etcd,
 * which reads a URL.
 */
export function readOrigins(text: string): string[] {
  const entries = text.split(",").map((entry) => entry.trim());
  return entries.flatMap((entry) =>
    ["*", "own", "localhost"].includes(entry) || parseOrigin(entry) ? entry : readUrls(entry)
  );
}
