/** How log files are rotated: the JSON of `--log-rotation-config-json`. */

import { reading } from "../../base/errors/reading.ts";

/** The suffix of a rotated file that has been compressed. */
export const COMPRESSED = ".gz";

export interface Rotation {
  /** Bytes beyond which a file does not grow. */
  readonly sizeMax: number;
  /** Age at which an old file is removed; Infinity: never. */
  readonly ageMaxMs: number;
  /** How many old files are kept; Infinity: all. */
  readonly backupsMax: number;
  /** Old files have the local time in their names instead of UTC. */
  readonly hasLocalTime: boolean;
  readonly isCompressed: boolean;
}

/** Takes the times in the names of all old files, and returns the age of each in milliseconds. */
export type AgesOf = (timesMs: readonly number[]) => readonly number[] | Promise<readonly number[]>;

const MEGABYTE = 1024 * 1024;
const DAY_MS = 86_400_000;
/** The size limit if `maxsize` is 0 or omitted. */
const DEFAULT_MEGABYTES = 100;

const KINDS = { maxsize: "int", maxage: "int", maxbackups: "int", localtime: "bool", compress: "bool" } as const;

/**
 * Parses the JSON, or throws an Error whose message begins like etcd's. As in Go, field names are case-insensitive, and
 * unknown fields are ignored.
 */
export function parseRotation(text: string): Rotation {
  const document: unknown = reading("improperly formatted log rotation config", () => JSON.parse(text));
  if (typeof document !== "object" || document === null || Array.isArray(document)) {
    throw new Error(`invalid log rotation config: ${text} is not an object`);
  }
  const values = new Map<string, number | boolean>();
  for (const [key, value] of Object.entries(document)) {
    const name = key.toLowerCase();
    if (!Object.hasOwn(KINDS, name) || value === null) continue;
    const kind = KINDS[name as keyof typeof KINDS];
    if (kind === "bool" ? typeof value !== "boolean" : !Number.isSafeInteger(value)) {
      throw new Error(
        `invalid log rotation config: ${key} must be ${kind === "bool" ? "true or false" : "an integer"}`,
      );
    }
    values.set(name, value as number | boolean);
  }
  const number = (name: keyof typeof KINDS) => Math.max(0, Number(values.get(name) ?? 0));
  return {
    sizeMax: (number("maxsize") || DEFAULT_MEGABYTES) * MEGABYTE,
    ageMaxMs: number("maxage") * DAY_MS || Infinity,
    backupsMax: number("maxbackups") || Infinity,
    hasLocalTime: values.get("localtime") === true,
    isCompressed: values.get("compress") === true,
  };
}
