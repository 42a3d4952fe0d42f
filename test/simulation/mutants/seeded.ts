/** Bugs that are seeded in the autopilot, and each row of its verdict table disabled. Deployments must find them all. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Feature } from "../deployment/setup.ts";
import type { Mutant } from "../worlds.ts";

export interface SeededBug {
  readonly name: string;
  readonly features: readonly Feature[];
  readonly mutant: Mutant;
}

const ROOT = join(import.meta.dirname, "../../..");
const MEMBERSHIP: readonly Feature[] = ["processes", "network", "membership"];
const BACKUP: readonly Feature[] = ["network", "membership", "backup"];
const OLD_DISKS: readonly Feature[] = ["network", "membership", "old-disks", "restores", "backup"];
/** Fewer features for the rows that seeds with all of them seldom need. */
const ROW_FEATURES: Readonly<Record<string, readonly Feature[]>> = {
  outdatedByBackup: ["old-disks", "backup"],
  onlyVoterReverted: ["old-disks", "backup"],
  restoredBesideServing: ["restores"],
  replaced: ["restores"],
};
/** Raft's own notice of a removal has the same result a moment later, except for restored data. Unit tests cover that. */
const UNSEEN_ROW = "removed";

type Change = [name: string, features: readonly Feature[], file: string, before: string, after: string];

const CHANGES: readonly Change[] = [
  ["found-with-those-that-respond", ["network"], "founding", "if (all.length < own.size)", "if (false)"],
  ["found-over-a-backup", BACKUP, "founding", "if (restorer !== undefined)", "if (false)"],
  ["found-before-reading-the-backup", BACKUP, "founding", "if (unknown.length > 0)", "if (false)"],
  ["found-beyond-the-ordinals", MEMBERSHIP, "founding", "return beyond &&", "return undefined &&"],
  ["change-without-a-quorum", MEMBERSHIP, "roster", ">= quorumOf(voters.length)", ">= 1"],
  ["change-as-a-follower", MEMBERSHIP, "steering", "if (!cluster.isLeader)", "if (false)"],
  [
    "reuse-the-identity-of-a-wiped-disk",
    MEMBERSHIP,
    "joining",
    "members.some(({ id }) => id === own.disk)",
    "members.some(({ name }) => name === own.name)",
  ],
  ["promote-at-once", MEMBERSHIP, "resizing", 'isUp && learner.name !== ""', "true"],
  [
    "remove-a-member-that-is-away",
    MEMBERSHIP,
    "resizing",
    "if (voters.length <= size) return undefined;",
    "if (voters.length <= size && !voters.some(({ isAway }) => isAway)) return undefined;",
  ],
  [
    "set-the-survivor-aside",
    MEMBERSHIP,
    "verdict",
    "return isRemoved ?",
    "return sides.ownSide.length === 0 && sides.own.cluster?.hasLeader === false ?",
  ],
  [
    "drop-writes-beyond-the-fork",
    OLD_DISKS,
    "verdict",
    "serves(other) && hasAllWrites(other, sides.own)",
    "serves(other)",
  ],
  [
    "shrink-at-the-wrong-end",
    MEMBERSHIP,
    "resizing",
    "const departing = last.filter((seat) => isDeparting(roster, seat));",
    "const departing = voters;",
  ],
  ["leave-the-data-on-a-departing-member", MEMBERSHIP, "resizing", " || hasSuccessor(roster);", ";"],
  ["keep-an-unstarted-learner", MEMBERSHIP, "resizing", "awayMs >= UNSTARTED_REMOVAL_MS", "false"],
  ["ignore-moves", MEMBERSHIP, "steering", "if (moves.length === 0) return", "if (true) return"],
  ["ignore-priorities", MEMBERSHIP, "steering", "if (best === undefined) return", "if (true) return"],
];

export function seededBugs(): SeededBug[] {
  const [, table] = /const TABLE\b.* = \[\n([^\]]+)\]/.exec(sourceOf("verdict").text)!;
  const rows = table.match(/\w+/g)!.filter((row) => row !== UNSEEN_ROW).map((
    row,
  ): Change => [`without-${row}`, ROW_FEATURES[row] ?? OLD_DISKS, "verdict", `\n  ${row},\n`, "\n\n"]);
  return [...CHANGES, ...rows].map(([name, features, module, before, after]) => {
    const { file, text } = sourceOf(module);
    if (text.split(before).length !== 2) throw new Error(`what ${name} replaces is not exactly once in ${file}`);
    return { name, features, mutant: { file, position: text.indexOf(before), before, after } };
  });
}

function sourceOf(module: string): { file: string; text: string } {
  const file = `src/cluster/autopilot/${module}.ts`;
  return { file, text: readFileSync(join(ROOT, file), "utf8") };
}
