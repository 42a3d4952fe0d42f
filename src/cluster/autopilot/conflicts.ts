/** The conditions of disks that cannot serve together. */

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
import { type Hold, RECOVERY_REVISION_BUMP } from "../membership/mod.ts";
import { type Decision, namesOf, waitOn } from "./decision.ts";
import { type DataDisk, isFreshRestore, serves, type Sides } from "./sides.ts";

type HoldCode = Extract<ConditionCode, `HELD_${string}`>;
type Evidence<C extends ConditionCode> = Omit<FactsOf<C>, "name" | "peerUrl" | "ownRevision" | `${string}Command`>;

/** The hold is recorded with these facts, so its revisions are those of that moment. */
export function hold<C extends HoldCode>(sides: Sides, code: C, evidence: Evidence<C>): Decision {
  const { own: { revision }, otherSide } = sides;
  // The other side may have been restored or recovered itself, and clients have then seen revisions far above these.
  const lead = Math.max(0, ...otherSide.map((other) => other.revision - revision));
  const bumpRevision = lead > 0 ? lead + RECOVERY_REVISION_BUMP : undefined;
  return keepHold(sides, { code, facts: { ...evidence, ...progressOf(sides.own), bumpRevision } });
}

function progressOf({ revision, lastWrite, appliedIndex }: DataDisk): Facts {
  return { ownRevision: revision, unappliedIndex: lastWrite.index > appliedIndex ? lastWrite.index : undefined };
}

/** The name, the address and the commands are today's: the disk may have been moved since it was held. */
export function keepHold({ own, view: { commands } }: Sides, recorded = own.hold): Decision {
  const { name, peerUrl } = own, bump = recorded?.facts.bumpRevision;
  const liftCommand = `${commands.resolve} --keep`;
  const keepCommand = isFreshRestore(own)
    ? liftCommand
    : `${commands.recover}${bump ? ` --bump-revision ${bump}` : ""}`;
  const today = { name, peerUrl, keepCommand, liftCommand, discardCommand: `${commands.resolve} --discard` };
  return stop("disk", holdOf(own, recorded && { ...recorded, facts: { ...recorded.facts, ...today } }));
}

/** An earlier release has recorded only a text, and a later one may have a code that this one does not know. */
function holdOf({ name, peerUrl, supersededBy }: DataDisk, recorded: Hold | undefined): Condition {
  const isKnown = recorded !== undefined && Object.hasOwn(ROWS, recorded.code);
  return isKnown ? conditionOf(recorded.code, recorded.facts) : fromHold(supersededBy!, name, peerUrl);
}

/** Takes no part in Raft until the next decision. */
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

/** What a member that continues has to say of the others. */
export function noteConflicts({ own, copies, otherSide, held }: Sides): Decision[] {
  const { true: serving, false: idle } = Object.groupBy(otherSide, (disk) => `${serves(disk)}` as const);
  const locate = (disks: DataDisk[]) => ({ members: disks.map(({ name, peerUrl }) => `${name} at ${peerUrl}`).sort() });
  return [
    ...copies.map(({ name, peerUrl }) => condition("COPIED", { other: name, otherUrl: peerUrl, name: own.name })),
    serving && condition("OTHER_DATA_SERVED", locate(serving)),
    idle && condition("OTHER_DATA_KEPT", locate(idle)),
    ...held.map((disk): Condition => {
      const one = holdOf(disk, disk.hold), { name, peerUrl } = disk;
      return { ...one, code: "PEER_HELD", facts: { ...one.facts, name, peerUrl, hold: one.code } };
    }),
  ].flatMap((one) => one ? waitOn(one) : []);
}
