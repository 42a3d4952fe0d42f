/** Most schemas strip the fields that they do not know. An update must keep those, since another program may have written them. */

/** It travels with an object through `{ ...object }`, and JSON ignores it. */
const STRIPPED = Symbol("stripped fields");

type Fields = { readonly [name: string]: unknown; readonly [STRIPPED]?: readonly [string, unknown][] };

function isPlain(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && [Object.prototype, null].includes(Object.getPrototypeOf(value));
}

/** A copy of a schema's `output`, in which each object carries the fields that only its `stored` counterpart has. */
export function marked<Output>(output: Output, stored: unknown): Output {
  if (Array.isArray(output) && Array.isArray(stored) && output.length === stored.length) {
    return output.map((item, i) => marked(item, stored[i])) as Output;
  }
  if (!isPlain(output) || !isPlain(stored)) return output;
  const copy = Object.fromEntries(Object.entries(output).map(([name, item]) => [name, marked(item, stored[name])]));
  const stripped = Object.entries(stored).filter(([name]) => !Object.hasOwn(output, name));
  return (stripped.length === 0 ? copy : { ...copy, [STRIPPED]: stripped }) as Output;
}

/**
 * A copy of `value` with the stripped fields. An object that is built anew gets those of the `marked` object `before` it in
 * the same place, except in an array, whose items may have moved.
 */
export function restored(value: unknown, before?: unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => restored(item));
  if (!isPlain(value)) return value;
  const old = isPlain(before) ? before : {}, stripped = value[STRIPPED] ?? old[STRIPPED] ?? [];
  return Object.fromEntries([
    ...Object.entries(value).map(([name, item]) => [name, restored(item, old[name])]),
    ...stripped.filter(([name]) => !Object.hasOwn(value, name)),
  ]);
}
