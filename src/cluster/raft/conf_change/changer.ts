import { type ConfChange, ConfChangeTransition, ConfChangeType, type ConfChangeV2, type ConfState } from "../types.ts";
import { type ChangeResult, Draft } from "./draft.ts";
import { checkConfiguration } from "./invariants.ts";

/** Applies a change, which leaves a joint configuration, enters one, or is a simple change. */
export function changeConfiguration(current: ConfState, change: ConfChangeV2): ChangeResult {
  const { transition, changes } = change;
  if (transition === ConfChangeTransition.AUTO) {
    if (changes.length === 0) return leaveJoint(current);
    if (changes.length === 1) return changeSimple(current, changes);
  }
  return enterJoint(current, transition !== ConfChangeTransition.JOINT_EXPLICIT, changes);
}

/** Applies changes without joint consensus. Together they may affect at most one voter. */
export function changeSimple(current: ConfState, changes: readonly ConfChange[]): ChangeResult {
  const invalid = checkConfiguration(current);
  if (invalid !== undefined) return { error: invalid };
  if (isJoint(current)) return { error: "can't apply simple config change in joint config" };
  const draft = new Draft(current);
  const refused = make(draft, changes);
  if (refused !== undefined) return { error: refused };
  if (draft.countChangedVoters(current) > 1) {
    return { error: "more than one voter changed without entering joint config" };
  }
  return draft.finish(false);
}

/** Enters a joint configuration, as from (1 2 3) to (1 2 4)&&(1 2 3). Both majorities decide until `leaveJoint`. */
export function enterJoint(current: ConfState, autoLeave: boolean, changes: readonly ConfChange[]): ChangeResult {
  const invalid = checkConfiguration(current);
  if (invalid !== undefined) return { error: invalid };
  if (isJoint(current)) return { error: "config is already joint" };
  if (current.voters.length === 0) return { error: "can't make a zero-voter config joint" };
  const draft = new Draft(current);
  draft.enterOutgoing();
  const refused = make(draft, changes);
  return refused === undefined ? draft.finish(autoLeave) : { error: refused };
}

/** Leaves a joint configuration, as from (1 2 4)&&(1 2 3) to (1 2 4). Staged learners become learners. */
export function leaveJoint(current: ConfState): ChangeResult {
  const invalid = checkConfiguration(current);
  if (invalid !== undefined) return { error: invalid };
  if (!isJoint(current)) return { error: "can't leave a non-joint config" };
  const draft = new Draft(current);
  draft.leaveOutgoing();
  return draft.finish(false);
}

function isJoint(configuration: ConfState): boolean {
  return configuration.votersOutgoing.length > 0;
}

/** Applies the changes to `draft`. Returns an error message if they are invalid. */
function make(draft: Draft, changes: readonly ConfChange[]): string | undefined {
  const unknown = changes.find(({ type, memberId }) => memberId !== 0n && !KNOWN_TYPES.includes(type));
  if (unknown !== undefined) return `unexpected conf type ${unknown.type}`;
  draft.make(changes);
  return draft.hasVoters ? undefined : "removed all voters";
}

const KNOWN_TYPES: readonly number[] = Object.values(ConfChangeType);
