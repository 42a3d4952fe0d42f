/**
 * A misspelled setting is normally ignored with a warning, as in etcd. If it is a security setting, the member would then
 * serve without the protection that the operator has asked for, so it does not start.
 */

import { isTypo } from "../../base/text/typo.ts";
import { FLAGS } from "./table.ts";

/** Shorter names are one letter away from ordinary words. */
const TYPO_LENGTH_MIN = 7;

export const SECURITY_FLAGS: readonly string[] = FLAGS
  .filter(({ name, group }) => ["Security", "Authentication", "Audit"].includes(group) || name === "backup-key-file")
  .map(({ name }) => name);

/** Without regard to case and separators. */
export function isNearMiss(written: string, name: string): boolean {
  const [a, b] = [written, name].map((text) => text.toLowerCase().replace(/[^a-z\d]/g, ""));
  return a === b || (b.replace(/^etcd|^keelson/, "").length >= TYPO_LENGTH_MIN && isTypo(a, b));
}

export function nearMissError(written: string, meant: string): Error {
  return new Error(`${written} has no effect, but looks like the security setting ${meant}: rename or remove it`);
}
