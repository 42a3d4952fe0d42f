/** The verdicts on an unknown variable or key that resembles a setting. Any other is only logged, as in etcd. */

import { withCause } from "../../base/text/pasted.ts";
import { isNearMiss } from "../../base/text/typo.ts";
import type { Settings } from "./settings.ts";
import { SENSITIVE_FLAGS } from "./verdicts.ts";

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

/** Doubts an unknown `name` that resembles an unset flag for access or the backup, as `nameOf` spells that flag. */
export function doubtNearMiss(
  settings: Settings,
  written: string,
  name: string,
  nameOf = (flag: string) => flag,
): void {
  const meant = SENSITIVE_FLAGS.find((flag) => !settings.isSet(flag) && isNearMiss(name, nameOf(flag)));
  if (meant !== undefined) settings.verdicts.doubt(meant, written, "unrecognized");
}
