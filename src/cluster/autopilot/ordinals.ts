/** A StatefulSet names its pods STEM-0, STEM-1, ..., and deletes those whose ordinal is not below its size. */

/**
 * Whether `name` is a pod that a StatefulSet of `size` deletes. Other machines are numbered too, so the members count
 * as a StatefulSet only if one of `names` has the ordinal 0.
 */
export function isBeyondOrdinals(name: string, size: number, names: readonly string[]): boolean {
  const { stem, ordinal } = ordinalOf(name) ?? { stem: "", ordinal: -1 };
  return ordinal >= size && names.some((other) => other.split(".")[0] === `${stem}-0`);
}

/**
 * Splits a pod name such as "db-2" into its stem and ordinal, ignoring any domain after it. Returns undefined if the
 * name does not end in a number, or ends in an IP address, as ip-10-0-0-7 does.
 */
export function ordinalOf(name: string): { readonly stem: string; readonly ordinal: number } | undefined {
  const [, stem, ordinal] = /^([^.]*)-(\d+)(?:\.|$)/.exec(name) ?? [];
  return stem === undefined || /\d-\d+-\d+$/.test(stem) ? undefined : { stem, ordinal: Number(ordinal) };
}
