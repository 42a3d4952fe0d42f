/** The verdicts on an unknown variable or key that resembles a setting. Any other is only logged, as in etcd. */

import { withCause } from "../../base/text/pasted.ts";
import { isNearMiss } from "../../base/text/typo.ts";
import type { Settings } from "./settings.ts";
import { PROTECTION_FLAGS, SENSITIVE_FLAGS } from "./verdicts.ts";

/** Returns the first of `names` that one of the `spellings` of an unknown name resembles. */
export function nearMissOf(spellings: string[], names: string[]): string | undefined {
  return names.find((name) => spellings.some((spelling) => isNearMiss(spelling, name)));
}

/**
 * Throws if one of the `spellings` of an unknown name resembles a security setting that is `missing`. The member would
 * otherwise serve without the protection that the operator has asked for.
 */
export function refuseNearMiss(written: string, spellings: string[], missing: string[], cause?: string): void {
  const meant = nearMissOf(spellings, missing);
  if (meant === undefined) return;
  const text = `${written} has no effect, but looks like the security setting ${meant}: rename or remove it`;
  throw new Error(withCause(text, cause));
}

/**
 * Returns the names under which a flag is commonly mistaken. A protection's file is often named without "-file", and a
 * list of prefixes in the singular.
 */
export function mistakenNames(flagName: string, protections: readonly string[] = PROTECTION_FLAGS): string[] {
  if (flagName.endsWith("-prefixes")) return [flagName, flagName.slice(0, -"es".length)];
  const stem = protections.includes(flagName) ? /^(.+)-file$/.exec(flagName)?.[1] : undefined;
  return stem === undefined ? [flagName] : [flagName, stem, `${stem}-path`];
}

/**
 * Doubts an unknown setting if one of its `spellings` resembles an unset flag for access or the backup. The first such
 * spelling decides. `namesOf` returns the names that count as a flag.
 */
export function doubtNearMiss(
  settings: Settings,
  written: string,
  spellings: string[],
  namesOf: (flagName: string) => string[] = mistakenNames,
): void {
  const unset = SENSITIVE_FLAGS.filter((flag) => !settings.isSet(flag));
  const [meant] = spellings.flatMap((spelling) => unset.filter((flag) => nearMissOf([spelling], namesOf(flag))));
  if (meant !== undefined) settings.verdicts.doubt(meant, written, "unrecognized");
}
