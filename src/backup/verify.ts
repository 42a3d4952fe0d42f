/**
 * Verifies a recording: replaying the log from each base (database copy) must produce the state of the next base. So
 * the bases and the log check each other.
 */

import { timeText } from "../base/text/time_text.ts";
import { ObjectsError } from "../io/objects.ts";
import type { OfflineState, StateDigest } from "../member/mod.ts";
import { digestOf, loadBase, type LoadParts } from "./database_file.ts";
import { lostRivalText, READABLE_ADVICE, type Shortfall, shortfallText } from "./ending.ts";
import { BackupError, unlessDamaged } from "./error.ts";
import type { Manifest } from "./format.ts";
import type { Recording } from "./recording.ts";
import { advance, lastState, type OnProgress, replay } from "./replay.ts";

export interface Finding {
  /** "early" and "problem" fail the verification, because a restore would refuse the backup. */
  readonly kind: "ok" | "note" | "warning" | "early" | "problem";
  readonly text: string;
}

type Report = (kind: Finding["kind"], text: string) => void;

/** Reports findings as it goes. Needs only read access. Returns whether there was no problem. */
export async function verifyRecording(
  recording: Recording,
  parts: LoadParts,
  onFinding: (finding: Finding) => void,
  onProgress?: OnProgress,
): Promise<boolean> {
  const problems = new Set<string>();
  const report: Report = (kind, text) => {
    if (problems.has(text)) return;
    if (kind === "problem" || kind === "early") problems.add(text);
    onFinding({ kind, text });
  };
  const { timeline, bases } = recording;
  for (const text of recording.damage) report("problem", text);
  const rival = lostRivalText(recording);
  if (rival !== undefined) report("warning", rival);
  if (recording.isMixed) {
    report("problem", "format 1 holds two incarnations of this cluster ID; each is restored separately");
  }
  if (bases.length === 0) report("problem", "there is no complete base");
  const proven = new Set(await timeline.verified());
  let canRecord = true;
  let replayed: StateDigest | undefined;
  const verifyBase = async (base: Manifest, next: Manifest | undefined, report: Report): Promise<void> => {
    const state = await unlessDamaged(loadBase(timeline, base, parts), ({ message }) => report("problem", message));
    const expected = replayed;
    replayed = undefined;
    if (state === undefined) {
      return next === undefined && bases.length > 1 ? await checkEnd(recording, parts, report) : undefined;
    }
    // Close the loaded state at the end and keep only its digest, so that two states never take memory or disk at once.
    try {
      if (expected === undefined) report("ok", `${describe(base)} can be read`);
      else if (agrees(base, await digestOf(state, base, parts), expected, report)) {
        if (canRecord && !proven.has(base.index)) canRecord = await record(recording, base, expected, report);
      }
      if (await replayToNext(recording, base, state, next, report, onProgress)) {
        replayed = await digestOf(state, base, parts);
      }
    } finally {
      await state.close();
    }
  };
  for (const [i, base] of bases.entries()) {
    const faults: string[] = [];
    await verifyBase(base, bases[i + 1], (kind, text) => kind === "problem" ? faults.push(text) : report(kind, text));
    if (faults.length > 0 && await isExpiring(recording, base)) {
      report("note", `${describe(base)} has expired while it was being read`);
    } else for (const text of faults) report("problem", text);
  }
  // A single base has no predecessor that could prove it, but the operator should see that it has been checked.
  if (problems.size === 0 && bases.length === 1 && !timeline.isFormat1) {
    await record(recording, bases[0], undefined, report);
  }
  return problems.size === 0;
}

/**
 * Whether retention is removing this base or its timeline. Retention removes a base's manifest first. For a whole
 * timeline, it removes the pointers and then the log from its end.
 */
async function isExpiring({ timeline, chunks }: Recording, base: Manifest): Promise<boolean> {
  const isGone = (name: string) => unlessDamaged(timeline.parts.objects.read(name, 1).then((data) => !data));
  if (await isGone(base.name)) return true;
  const last = chunks.at(-1);
  return last !== undefined && last.last > base.index && await isGone(last.name) === true &&
    await timeline.firstBase() === undefined;
}

function agrees(base: Manifest, digest: StateDigest, replayed: StateDigest, report: Report): boolean {
  const differing = (["revision", "compactRevision", "keys", "leases", "access"] as const)
    .filter((part) => replayed[part] !== digest[part]);
  if (differing.length === 0) report("ok", `${describe(base)} is what the WAL before it leads to`);
  else report("problem", `${describe(base)} differs from what the WAL leads to, in ${differing.join(", ")}`);
  return differing.length === 0;
}

/** Records in the archive that `base` has been verified. Returns false if the write to the object store fails. */
async function record(
  { timeline }: Recording,
  base: Manifest,
  digest: StateDigest | undefined,
  report: Report,
): Promise<boolean> {
  try {
    await timeline.storeVerified(base.index, digest);
    return true;
  } catch (error) {
    if (!(error instanceof ObjectsError)) throw error;
    report("note", `the result is not recorded in the backup, which needs write access: ${error.message}`);
    return false;
  }
}

/**
 * Replays the backup's WAL onto `state` up to the base `next`, or else to its end, and reports any problems. Returns
 * false if there is no next base, or if the WAL does not lead there.
 */
async function replayToNext(
  recording: Recording,
  base: Manifest,
  state: OfflineState,
  next: Manifest | undefined,
  report: Report,
  onProgress: OnProgress | undefined,
): Promise<boolean> {
  try {
    const goal = next === undefined ? { kind: "newest" } as const : { kind: "index", index: next.index } as const;
    const replayed = await advance(recording, base, state, goal, onProgress);
    const { ending, damage } = replayed;
    for (const text of damage) report("problem", text);
    if (ending === undefined) return true;
    const here = lastState(replayed);
    if (next !== undefined) {
      const missing = `WAL entry ${state.index + 1} is missing or damaged`;
      report("problem", `${missing}: nothing can be restored between ${here} and revision ${next.revision}`);
    } else if (ending.kind === "whole") report("ok", `the WAL after it can be read up to ${here}`);
    else reportShortfall(ending, here, report);
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    report("problem", error.message);
  }
  return false;
}

/** If the last base is unreadable, a restore begins at an earlier one. This reports whether it reaches the end. */
async function checkEnd(recording: Recording, parts: LoadParts, report: Report): Promise<void> {
  try {
    const replayed = await replay({ ...recording, bases: recording.bases.slice(0, -1) }, { kind: "newest" }, parts);
    const ending = replayed.ending!;
    if (ending.kind !== "whole") reportShortfall(ending, lastState(replayed), report);
    await replayed.state.close();
  } catch (error) {
    // The earlier bases have been reported already.
    if (!(error instanceof BackupError)) throw error;
  }
}

function reportShortfall(shortfall: Shortfall, last: string, report: Report): void {
  report(shortfall.kind === "early" ? "early" : "problem", `${shortfallText(shortfall, last)}. ${READABLE_ADVICE}`);
}

function describe({ revision, ms }: Manifest): string {
  return `the base of revision ${revision}, ${timeText(ms)},`;
}
