/** Shortens the report of `doctor`, which would otherwise have a line for every check of every member. */

import type { ConditionCode } from "../../base/conditions/condition.ts";
import type { Finding } from "../../cluster/membership/mod.ts";

/**
 * The conditions that only say that a routine check has passed, with the name of that check. Other harmless conditions,
 * such as public keys or a rotation in progress, tell the operator something, and keep their lines.
 */
const CHECK_NAMES: Partial<Record<ConditionCode, string>> = {
  CERTIFICATE_VALID: "certificate",
  FSYNC_FAST: "fsync latency",
  MEMORY_SUFFICES: "memory",
  DISK_SUFFICES: "disk space",
  MAIN_THREAD_FREE: "CPU load",
};

/**
 * Replaces the passed routine checks with one finding for all members that have passed the same ones. A check that has
 * failed, or was not made, is thus never named for that member.
 */
export function foldPassedChecks(findings: readonly Finding[]): Finding[] {
  const nameOf = ({ code }: Finding): string | undefined => CHECK_NAMES[code as ConditionCode];
  const byMember = Map.groupBy(findings.filter(nameOf), ({ about }) => about);
  const byChecks = Map.groupBy(byMember.values(), (passed) => [...new Set(passed.map(nameOf))].join(", "));
  const folded = [...byChecks].map(([checks, members]) => ({
    ...members[0][0],
    about: members.map(([{ about }]) => about).join(", "),
    text: `passed the checks of ${checks}`,
  }));
  return [...findings.filter((finding) => nameOf(finding) === undefined), ...folded];
}
