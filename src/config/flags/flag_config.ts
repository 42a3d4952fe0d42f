/**
 * Turns the flags' values into an object with one camelCase field per flag: `--scrub-interval` becomes
 * `scrubIntervalMs`, and `--self-repair` becomes `selfRepair`.
 */

import * as v from "valibot";
import type { Settings } from "./settings.ts";
import { FLAGS, NOT_NEGATIVE, type Row } from "./table.ts";

type CamelCase<Name> = Name extends `${infer Head}-${infer Tail}` ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : Name & string;

type FieldName<R extends Row> = `${CamelCase<R["name"]>}${R extends { kind: "duration" } | { unit: "ms" } ? "Ms" : ""}`;

type FieldValue<R> = R extends { schema: infer Schema extends v.GenericSchema } ? v.InferOutput<Schema>
  : R extends { kind: "choice"; choices: readonly (infer Choice)[] } ? Choice
  : R extends { kind: "string" } ? string
  : R extends { kind: "bool" } ? boolean
  : R extends { kind: "uint" | "uint32" | "int" | "duration" | "size" } ? number
  : R extends { kind: "gates" } ? ReadonlyMap<string, boolean>
  : readonly string[];

export type FlagConfig = { readonly [R in Row as FieldName<R>]: FieldValue<R> };

/** Returns an object with the validated value of each flag. Throws an Error for the first invalid value. */
export function readFlagConfig(settings: Settings): FlagConfig {
  const fields = FLAGS.filter(({ kind }) => kind !== "ignored").map(({ name, kind, unit, schema }) => {
    const value = settings.value(name);
    const result = v.safeParse(schema ?? (typeof value === "number" ? NOT_NEGATIVE : v.unknown()), value);
    if (!result.success) throw new Error(result.issues[0].message.replace(/^(?=must )/, `--${name} `));
    const field = name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
    return [kind === "duration" || unit === "ms" ? `${field}Ms` : field, result.output];
  });
  return Object.fromEntries(fields) as FlagConfig;
}
