/** The seeded bugs: exact replacements in src/cluster/autopilot. The checker of the named rule must find each. */

import type { Replacement } from "../mutations/table.ts";
import type { Rule } from "./checkers.ts";

export interface Bug {
  readonly name: string;
  readonly rule: Rule;
  readonly replacements: readonly Replacement[];
}

function bug(name: string, rule: Rule, ...changes: [file: string, before: string, after: string][]): Bug {
  const replacements = changes.map(([file, before, after]) => ({
    file: `src/cluster/autopilot/${file}.ts`,
    before,
    after,
  }));
  return { name, rule, replacements };
}

export const BUGS: readonly Bug[] = [
  bug("found-with-those-that-respond", "founding", ["founding", "if (all.length < own.size)", "if (false)"]),
  bug("found-over-a-backup", "founding", ["founding", "if (holder !== undefined)", "if (false)"]),
  bug("found-before-reading-the-backup", "founding", ["founding", "if (unknown.length > 0)", "if (false)"]),
  bug("found-beyond-the-ordinals", "founding", ["founding", "return beyond &&", "return undefined &&"]),
  bug("change-without-a-quorum", "quorum", ["roster", ">= quorumOf(voters.length)", ">= 1"]),
  bug("change-as-a-follower", "quorum", [
    "steering",
    "if (!cluster.isLeader)",
    "if (false)",
  ]),
  bug(
    "reuse-the-identity-of-a-wiped-disk",
    "identity",
    ["joining", "members.some(({ id }) => id === own.disk)", "members.some(({ name }) => name === own.name)"],
  ),
  bug("promote-at-once", "identity", ["resizing", 'isUp && learner.name !== ""', "true"]),
  bug("remove-a-member-that-is-away", "identity", [
    "resizing",
    "if (voters.length <= size) return undefined;",
    "if (voters.length <= size && !voters.some(({ isAway }) => isAway)) return undefined;",
  ]),
  bug("set-the-survivor-aside", "data", [
    "losses",
    "fellows.some(({ cluster }) => cluster?.removed.includes(own.memberId))",
    "fellows.length === 0 && own.cluster?.hasLeader === false",
  ]),
  bug("drop-writes-beyond-the-fork", "data", ["histories", "if (!isContained)", "if (false)"]),
  bug("drop-writes-of-a-reverted-founder", "data", ["losses", 'isAlone && (own.state !== "held"', "false && (false"]),
  bug("serve-beside-another-history", "history", ["histories", "rivals.flatMap(", "rivals.slice(0, 0).flatMap("]),
  bug("serve-alone-from-a-reverted-disk", "history", ["losses", "if (ahead.length === 0)", "if (true)"]),
  bug("run-a-clone", "history", ["histories", "compareTwins(other, own) > 0", "false"]),
  bug("keep-a-reverted-follower", "liveness", ["losses", "leader.cluster!.acknowledged ?? 0", "0"]),
  bug("shrink-at-the-wrong-end", "resizing", [
    "resizing",
    "const departing = last.filter((seat) => isDeparting(roster, seat));",
    "const departing = voters;",
  ]),
  bug("leave-the-data-on-a-departing-member", "liveness", ["resizing", " || hasSuccessor(roster);", ";"]),
  bug("keep-an-unstarted-learner", "liveness", ["resizing", "awayMs >= UNSTARTED_REMOVAL_MS", "false"]),
  bug("ignore-moves", "liveness", ["steering", "if (moves.length === 0) return", "if (true) return"]),
  bug("ignore-priorities", "liveness", ["steering", "if (best === undefined) return", "if (true) return"]),
];
