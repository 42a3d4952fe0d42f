/**
 * A misspelled setting is normally ignored with a warning, as in etcd. If it is a security setting, the member would
 * then serve without the protection that the operator has asked for, so it does not start.
 */

import { isTypo } from "../../base/text/typo.ts";
import { FLAGS } from "./table.ts";

/** Typos are detected only in names of at least this length. Shorter names are one letter away from ordinary words. */
const TYPO_LENGTH_MIN = 7;

export const SECURITY_FLAGS: readonly string[] = FLAGS
  .filter(({ name, group }) => ["Security", "Authentication", "Audit"].includes(group) || name === "backup-key-file")
  .map(({ name }) => name);

/** Whether `written` is `name` or a typo of it, ignoring case and separators. */
export function isNearMiss(written: string, name: string): boolean {
  const a = lettersOf(written), b = lettersOf(name);
  return a === b || (b.replace(/^etcd|^keelson/, "").length >= TYPO_LENGTH_MIN && isTypo(a, b));
}

/** A quick test of whether `written` could be a misspelling of a setting whose name begins with `prefix`. */
export function beginsNear(written: string, prefix: string): boolean {
  const a = lettersOf(written), b = lettersOf(prefix);
  return [-1, 0, 1].some((extra) => isTypo(a.slice(0, b.length + extra), b));
}

function lettersOf(text: string): string {
  return text.toLowerCase().replace(/[^a-z\d]/g, "");
}

export function nearMissError(written: string, meant: string): Error {
  return new Error(`${written} has no effect, but looks like the security setting ${meant}: rename or remove it`);
}
