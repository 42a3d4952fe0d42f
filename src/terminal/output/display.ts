import { concatBytes, utf8 } from "../../base/bytes.ts";
import { badFeature, type Console, type FlagValues } from "../command_line/mod.ts";
import type { Format, Kind, Responses } from "./responses.ts";
import { SIMPLE } from "./simple.ts";

/** Prints responses in the form that `--write-out` asks for. */
export interface Display {
  readonly format: string;
  /** Returns the bytes for standard output. Throws a CommandError if this format cannot show the response. */
  show<K extends Kind>(kind: K, shown: Responses[K]): Uint8Array;
}

/** The other formats are loaded on demand, since most commands print `simple`. */
const FORMATS: Readonly<Record<string, () => Format | Promise<Format>>> = {
  simple: () => SIMPLE,
  fields: async () => (await import("./fields.ts")).FIELDS,
  json: async () => (await import("./json.ts")).JSON_FORMAT,
  table: async () => (await import("./other_formats.ts")).TABLE,
  protobuf: async () => (await import("./other_formats.ts")).PROTOBUF,
};

/** Throws a CommandError for an unknown format. */
export async function displayOf(flags: FlagValues, { program, isOutputTerminal }: Console): Promise<Display> {
  const name = flags.string("write-out");
  if (!Object.hasOwn(FORMATS, name)) throw badFeature("unsupported output format");
  const format = await FORMATS[name]();
  const isHex = flags.boolean("hex");
  // When the program runs as etcdctl, values are never pretty-printed, since a script may read them through a
  // container's terminal.
  const isDecoded = isOutputTerminal && program === "keelson" && !isHex;
  const options = { isHex, ...isDecoded ? { decode: (await import("./readable.ts")).readableValue } : {} };
  const { harmless } = isOutputTerminal ? await import("./harmless.ts") : { harmless: undefined };
  return {
    format: name,
    show(kind, shown) {
      const print = format[kind] as ((shown: unknown, of: typeof options) => (string | Uint8Array)[]) | undefined;
      if (print === undefined) throw badFeature(`${name} not supported as output format`);
      const bytes = concatBytes(print(shown, options).map((piece) => typeof piece === "string" ? utf8(piece) : piece));
      return harmless === undefined ? bytes : utf8(harmless(bytes));
    },
  };
}
