import { badFeature, type FlagValues } from "../command_line/mod.ts";
import { formatSize } from "../../base/text/size.ts";
import { tableText } from "./table.ts";

/** The result of `snapshot status`. Names and order of the fields are those of its JSON. */
export interface SnapshotStatus {
  readonly hash: number;
  readonly revision: bigint;
  readonly totalKey: number;
  readonly totalSize: number;
  /** Empty for files of a version before 3.6. */
  readonly version: string;
}

/** The result of `hashkv`. */
export interface HashKv {
  readonly hash: number;
  readonly hashRevision: bigint;
  readonly compactRevision: bigint;
}

/** Each method returns the text for standard output, or throws a CommandError. */
export interface Printer {
  status(status: SnapshotStatus): string;
  hashKv(hash: HashKv): string;
}

/** One value of a result, with its name in each format. `cell` replaces the value in `simple` and `table`. */
type Column = readonly [head: string, field: string, json: string, value: number | bigint | string, cell?: string];

const cellOf = ([, , , value, cell = String(value)]: Column): string => cell;

/** The JSON is written by hand, because a revision may be too large for JSON.stringify to write exactly. */
function jsonOf([, , name, value]: Column): string {
  return `"${name}":${typeof value === "string" ? JSON.stringify(value) : value}`;
}

const FORMATS: Readonly<Record<string, (columns: readonly Column[]) => string>> = {
  simple: (columns) => `${columns.map(cellOf).join(", ")}\n`,
  table: (columns) => tableText(columns.map(([head]) => head), [columns.map(cellOf)]),
  json: (columns) => `{${columns.map(jsonOf).join(",")}}\n`,
  fields: (columns) => columns.map(([, name, , value]) => `"${name}" : ${value}\n`).join(""),
  protobuf: () => {
    throw badFeature("protobuf not supported as output format");
  },
};

/** Returns the printer for `--write-out`. Throws a CommandError for an unknown format. */
export function printerOf(flags: FlagValues): Printer {
  const name = flags.string("write-out");
  if (!Object.hasOwn(FORMATS, name)) throw badFeature("unsupported output format");
  return {
    status: ({ hash, revision, totalKey, totalSize, version }) =>
      FORMATS[name]([
        ["hash", "Hash", "hash", hash, hash.toString(16)],
        ["revision", "Revision", "revision", revision],
        ["total keys", "Keys", "totalKey", totalKey],
        ["total size", "Size", "totalSize", totalSize, formatSize(totalSize)],
        ["version", "Version", "version", version],
      ]),
    hashKv: ({ hash, hashRevision, compactRevision }) =>
      FORMATS[name]([
        ["hash", "Hash", "hash", hash],
        ["hash revision", "Hash revision", "hashRevision", hashRevision],
        ["compact revision", "Compact revision", "compactRevision", compactRevision],
      ]),
  };
}
