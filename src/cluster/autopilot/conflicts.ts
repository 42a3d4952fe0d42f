/** Builds the decisions and conditions for disks whose data conflicts, and which therefore cannot serve together. */

import {
  type Condition,
  condition,
  type ConditionCode,
  conditionOf,
  type Facts,
  type FactsOf,
  sentenceOf,
} from "../../base/conditions/condition.ts";
import { fromHold } from "../../base/conditions/older_texts.ts";
import { ROWS } from "../../base/conditions/table.ts";
import { RECOVERY_REVISION_BUMP } from "../../base/history/raised_revisions.ts";
import type { Hold } from "../membership/mod.ts";
import { type Decision, namesOf, waitOn } from "./decision.ts";
import { type DataDisk, isFreshRestore, serves, type Sides } from "./sides.ts";

type HoldCode = Extract<ConditionCode, `HELD_${string}`>;
type Evidence<C extends ConditionCode> = Omit<FactsOf<C>, "name" | "peerUrl" | "ownRevision" | `${string}Command`>;

/**
 * Begins a hold: the member keeps its data, but neither takes part in Raft nor serves clients. The hold's facts are
 * saved to disk, so its message keeps showing the revisions at which it began.
 */
export function hold<C extends HoldCode>(sides: Sides, code: C, evidence: Evidence<C>): Decision {
  const { own: { revision }, otherSide } = sides;
  // The conflicting members may themselves have been restored or recovered. Their clients have then seen revisions far
  // above this disk's, and a recovery from this disk must exceed them.
  const lead = Math.max(0, ...otherSide.map((other) => other.revision - revision));
  const bumpRevision = lead > 0 ? lead + RECOVERY_REVISION_BUMP : undefined;
  return keepHold(sides, { code, facts: { ...evidence, ...progressOf(sides.own), bumpRevision } });
}

function progressOf({ revision, lastWrite, appliedIndex }: DataDisk): Facts {
  return { ownRevision: revision, unappliedIndex: lastWrite.index > appliedIndex ? lastWrite.index : undefined };
}

/** Continues a hold with the current name, address and commands, since the disk may have been moved meanwhile. */
export function keepHold({ own, view: { commands } }: Sides, recorded = own.hold): Decision {
  const { name, peerUrl } = own;
  const bump = recorded?.facts.bumpRevision;
  const liftCommand = `${commands.resolve} --keep`;
  const keepCommand = isFreshRestore(own)
    ? liftCommand
    : `${commands.recover}${bump ? ` --bump-revision ${bump}` : ""}`;
  const today = { name, peerUrl, keepCommand, liftCommand, discardCommand: `${commands.resolve} --discard` };
  return stop("disk", holdOf(own, recorded && { ...recorded, facts: { ...recorded.facts, ...today } }));
}

/**
 * Returns the condition of a recorded hold. It falls back on the hold's text, because earlier releases record no code,
 * and later ones may record a code that this release does not know.
 */
function holdOf({ name, peerUrl, supersededBy }: DataDisk, recorded: Hold | undefined): Condition {
  const isKnown = recorded !== undefined && Object.hasOwn(ROWS, recorded.code);
  return isKnown ? conditionOf(recorded.code, recorded.facts) : fromHold(supersededBy!, name, peerUrl);
}

/** Keeps the member out of Raft until the next decision, without recording a hold. */
export function pause<C extends "DISK_REVERTED" | "CONTESTED">(
  { own }: Sides,
  code: C,
  evidence: Evidence<C>,
): Decision {
  return stop(
    "round",
    conditionOf(code, { ...evidence, name: own.name, peerUrl: own.peerUrl, ...progressOf(own) }),
  );
}

export function stop(lasts: "round" | "process" | "disk", why: Condition): Decision {
  return { kind: "hold", lasts, reason: sentenceOf(why), conditions: [why] };
}

export function describe(disks: readonly DataDisk[]): Evidence<"HELD_FORKED"> {
  const otherRevision = Math.max(...disks.map(({ revision }) => revision));
  return { others: namesOf(disks), otherClusterId: disks[0].history.clusterId, otherRevision };
}

/** Returns the conditions that a running member reports about copied, conflicting and held peers. */
export function noteConflicts({ own, copies, otherSide, held }: Sides): Decision[] {
  const { true: serving, false: idle } = Object.groupBy(otherSide, (disk) => `${serves(disk)}` as const);
  const locate = (disks: DataDisk[]) => ({ members: disks.map(({ name, peerUrl }) => `${name} at ${peerUrl}`).sort() });
  return [
    ...copies.map(({ name, peerUrl }) => condition("COPIED", { other: name, otherUrl: peerUrl, name: own.name })),
    serving && condition("OTHER_DATA_SERVED", locate(serving)),
    idle && condition("OTHER_DATA_KEPT", locate(idle)),
    ...held.map((disk): Condition => {
      const one = holdOf(disk, disk.hold);
      const { name, peerUrl } = disk;
      return { ...one, code: "PEER_HELD", facts: { ...one.facts, name, peerUrl, hold: one.code } };
    }),
  ].flatMap((one) => one ? waitOn(one) : []);
}
