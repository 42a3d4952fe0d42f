import { join } from "node:path";
import { completeLog, type End, hasForked, readRecordings } from "../../backup/mod.ts";
import { timeText } from "../../base/text/time_text.ts";
import { CAN_RENAME_BUSY_DIRECTORY, canonicalPath, systemDisk, systemNetwork } from "../../io/system/mod.ts";
import { IncarnationFile, type OfflineState } from "../../member/mod.ts";
import {
  type ClusterMember,
  hasServed,
  idText,
  isSameIncarnation,
  nameOf,
  quorumOf,
  votersOf,
} from "../../cluster/membership/mod.ts";
import { AUTOPILOT_RECORD_NAME } from "../../storage/data_directory.ts";
import { shellWord } from "../../base/text/key_text.ts";
import { truncationError } from "../../storage/wal/mod.ts";
import { archives } from "../backup/mod.ts";
import {
  askConfirmation,
  badArguments,
  type Console,
  ExitCode,
  failed,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { FileProgress } from "../file_progress.ts";
import { bumpAbove, LATER_REVOCATIONS_WARNING, stateWriters } from "../utl/mod.ts";
import { archiveOf, WITHOUT_ADVICE } from "./archive.ts";
import { carryRecords } from "./carried_records.ts";
import { warnOfOmitted } from "./omitted.ts";
import { reachableOf } from "./others.ts";
import { exchange, exchangeData, placesOf, settleExchanges, walDirectoryAt } from "./places.ts";
import { readRun, removeRun, type Run, writeRun } from "./run_record.ts";
import { removeHiddenSegments } from "./wal_in_place.ts";
import { openStopped, readStopped, type StoppedMember } from "./stopped_member.ts";

/** Revisions must stay safe integers, so this limit leaves half of that range for the new cluster's writes. */
const REVISION_BUMP_MAX = 2n ** 52n;
/**
 * The advice to print if an earlier run has already recovered this member. It is generic, because autopilot.json has
 * moved with the old data, so it is unknown whether the member uses --cluster-peers.
 */
const AFTER_EARLIER_RUN = "Start the member, and then let the others join it: see `keelson recover --help`.";

export async function recover(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  if (flags.integer("bump-revision") > REVISION_BUMP_MAX) {
    throw badArguments(`--bump-revision must not exceed ${REVISION_BUMP_MAX}`);
  }
  const dataDirectory = await canonicalPath(flags.string("data-dir"));
  const walPath = flags.string("wal-dir");
  const walDirectory = walPath === "" ? "" : await walDirectoryAt(walPath, dataDirectory);
  const log = await console.log();
  const run = await readRun(dataDirectory, walDirectory);
  if (run !== undefined) await settleExchanges(run.places);
  // The lock is held until the directories are swapped, so that no member starts on the old data.
  const directory = await openStopped(dataDirectory, walDirectory, log);
  let stopped: StoppedMember | undefined;
  try {
    stopped = await readStopped(directory, log, new FileProgress(console));
    // Resume an interrupted run only if it has swapped the WAL and the member has not served since. Otherwise start
    // over.
    if (run?.memberId === idText(stopped.memberId) && !hasServed(stopped.last.term)) {
      return await finish(run, stopped, invocation);
    }
    if (stopped.truncation?.isCertain && !flags.boolean("to-last-readable")) throw truncationError(stopped.truncation);
    if (stopped.last.index < stopped.state.index) {
      throw failed(
        `the WAL of ${dataDirectory} ends before its database: they do not belong together\n` +
          "Use another survivor, `keelson backup restore`, or `keelson snapshot restore` of member/snap/db. " +
          "If `recover` was interrupted, repeat it with the same release and flags.",
      );
    }
    return await recoverFrom(stopped, { dataDirectory, walDirectory, earlier: run }, invocation);
  } finally {
    await stopped?.state.close();
    await directory.close();
  }
}

/** Completes a run that was interrupted after it had swapped the WAL. */
async function finish(run: Run, stopped: StoppedMember, invocation: Invocation): Promise<number> {
  const { places } = run;
  const { console } = invocation;
  if (places.layout.isWalInside) await removeHiddenSegments(places.walDirectory);
  if (!stopped.state.members.some(({ id }) => id === stopped.memberId)) {
    await releaseForRename(stopped);
    await exchangeData(places);
  }
  await removeRun(run);
  console.out(`Finished the recovery that was interrupted, with the flags of that run. ${nextStepsText(run)}`);
  const { history } = await recordOf(places.dataDirectory, stopped);
  return await warnOfOmitted(await archiveOf(invocation, places.dataDirectory), history, console)
    ? ExitCode.ERROR
    : ExitCode.SUCCESS;
}

/**
 * Closes the directory on systems where open files prevent a rename. Losing the lock is safe there, because a member
 * that starts meanwhile also makes the rename fail.
 */
async function releaseForRename({ state, directory }: StoppedMember): Promise<void> {
  if (CAN_RENAME_BUSY_DIRECTORY) return;
  await state.close();
  await directory.close();
}

async function recordOf(dataDirectory: string, { clusterId }: StoppedMember): Promise<IncarnationFile["record"]> {
  return (await IncarnationFile.open(systemDisk, dataDirectory, idText(clusterId))).record;
}

async function recoverFrom(
  stopped: StoppedMember,
  { dataDirectory, walDirectory, earlier }: { dataDirectory: string; walDirectory: string; earlier: Run | undefined },
  invocation: Invocation,
): Promise<number> {
  const { flags, console } = invocation;
  const { backupEnds, recordingsIn, loadParts } = await archives();
  const cluster = idText(stopped.clusterId);
  const opened = await archiveOf(invocation, dataDirectory);
  const { history, supersededBy } = await recordOf(dataDirectory, stopped);
  await warnOfOmitted(opened, history, console);
  const isHeld = supersededBy !== undefined;
  const isJustRecovered = history.ancestors[0]?.isRecovery === true && !hasServed(stopped.last.term);
  // An archive that lacks this cluster counts as a wrong URL, unless the member has just been recovered, or is held
  // (kept out of service because its data conflicts with its cluster's).
  const read = isHeld || isJustRecovered ? readRecordings : recordingsIn;
  const advise = (error: Error): never => {
    throw flags.isSet("archive") ? error : failed(`${error.message}\n${WITHOUT_ADVICE}`);
  };
  // Recovering a held member discards the history that conflicts with its WAL. So timelines that have forked from that
  // WAL are not replayed. They only tell which revisions have been used.
  const selected = (opened === undefined ? [] : await read(opened, cluster).catch(advise))
    .filter((timeline) => !isHeld || !hasForked(timeline, stopped.log));
  const survivor = {
    walDirectory: walDirectory || join(dataDirectory, "member", "wal"),
    appliedMs: stopped.timed?.ms,
    tolerates: flags.boolean("to-last-readable") ? "hole" as const : undefined,
  };
  const ends = await backupEnds(opened);
  const parts = await loadParts(flags, console);
  const completed = await completeLog(
    stopped,
    selected.length === 0 ? undefined : { ...survivor, recordings: selected },
    parts,
  );
  const { state, members, archivedCount, archiveEnd: archived } = completed;
  const self = ownEntry(stopped, members);
  const others = members.filter(({ id, isLearner }) => id !== self.id && !isLearner)
    .sort((a, b) => nameOf(a) < nameOf(b) ? -1 : 1);
  const reachable = await reachableOf(others, systemNetwork);
  const { truncation } = stopped;
  // A member that is held or lacks writes needs recovery even if it forms a quorum by itself.
  const isOutdated = isHeld || archivedCount > 0 || truncation?.isCertain === true;
  if (!isOutdated && isJustRecovered) {
    const done = `an earlier run has made ${self.name} a single-member cluster at revision ${state.revision}`;
    const text = `nothing to recover: ${done}\nThe flags of this run have had no effect.\n${AFTER_EARLIER_RUN}`;
    throw failed(text);
  }
  if (!isOutdated || reachable.length > 0) refuseWithQuorum(self, others, reachable, isOutdated);
  const places = await placesOf(dataDirectory, walDirectory, timeText(Date.now()).replace(/[-:]/g, ""));

  // Check the membership both without and with the last entries of the WAL. Those entries may change it, and the other
  // members may have committed them.
  const isComplete = !isOutdated && truncation === undefined &&
    [members, state.members].every((list) => isInEveryQuorum(self, list));
  const hasArchive = opened !== undefined;
  const newest = Math.max(state.revision, ends.revision);
  console.out(
    describe({ stopped, self, others, reachable, hasArchive, archived, archivedCount, state, newest, isComplete }),
  );
  if (truncation !== undefined) {
    console.error(`Warning: ${truncation.path}: ${truncation.found}. Acknowledged writes may be missing.\n`);
  }
  if (completed.shortfall !== undefined) console.error(`Warning: ${completed.shortfall}\n`);
  if (ends.unknownCount > 0 || selected.at(-1)?.bases.length === 0) {
    const loss = "the backup's newest timeline is missing or has no base, so its writes cannot be recovered";
    if (!flags.boolean("to-last-readable")) {
      if (state !== stopped.state) await state.close();
      throw failed(`${loss}\nName a complete copy with --archive, or accept the loss with --to-last-readable.`);
    }
    console.error(`Warning: ${loss}.\n`);
  }
  if (!await isWanted(self, idText(stopped.clusterId), flags.boolean("yes"), console)) return ExitCode.ERROR;
  const bump = newest - state.revision + ends.unknownCount + Number(bumpAbove(newest, flags, Date.now()));
  // An interrupted run may have moved autopilot.json aside already.
  const hasAutopilot = earlier?.hasAutopilot ||
    await systemDisk.stat(join(dataDirectory, AUTOPILOT_RECORD_NAME)) !== undefined;
  const { ranges } = archivedCount > 0 ? archived! : stopped.log;
  // Only the member's own cluster is replayed. Another owner has not been read, and must neither yield nor expire.
  const isOwner = ends.timelines.some((one) => one.role === "owner" && isSameIncarnation(one.history, history));
  const parent = {
    history,
    ranges,
    isRecovery: true,
    backupEnd: isOwner ? ends.owned : undefined,
    commitWithoutArchive: hasArchive ? undefined : stopped.log.commit,
  };
  const { writeLoneMember } = await stateWriters();
  const memberId = await writeLoneMember(
    state.buckets(),
    self,
    { dataDirectory: places.lostData, walDirectory: places.lostWal, bump: BigInt(bump), parent },
    console,
  );
  if (state !== stopped.state) await state.close();
  await carryRecords(dataDirectory, places.lostData);
  const run: Run = {
    places,
    memberId: idText(memberId),
    name: self.name,
    clientUrl: self.clientUrls[0] ?? "URL",
    hasAutopilot,
  };
  if (earlier?.places.layout.isDataInside === !places.layout.isDataInside) await removeRun(earlier);
  await writeRun(run);
  await releaseForRename(stopped);
  await exchange(places);
  await removeRun(run);
  console.out(
    `${self.name} is now a single-member cluster at revision ${state.revision + bump}. ${nextStepsText(run)}`,
  );
  if (parent.backupEnd === undefined && (flags.boolean("without-archive") || ends.timelines.length > 0)) {
    console.out(`To replace the backup's owner, run: keelson backup adopt --data-dir ${shellWord(dataDirectory)}\n`);
  }
  return ExitCode.SUCCESS;
}

function nextStepsText({ places: { lostData, lostWal }, name, clientUrl, hasAutopilot }: Run): string {
  const kept = `The old data is kept in ${lostWal === "" ? lostData : `${lostData} and ${lostWal}`}.\n`;
  if (hasAutopilot) {
    return `${kept}Start all members with their flags unchanged, ${name} first: with --cluster-peers, the others join it by themselves.\n` +
      "One that has writes which the recovered data lacks is held, and `keelson status` says what to do.\n";
  }
  return `${kept}Start it with its usual flags, but without --join. Then move the data directory of each other\n` +
    "member away, and start that member with\n" +
    `  --join ${clientUrl}    instead of --initial-cluster\n`;
}

function ownEntry({ memberId }: StoppedMember, members: readonly ClusterMember[]): ClusterMember {
  const self = members.find(({ id }) => id === memberId);
  if (self !== undefined) return self;
  throw failed(
    `member ${idText(memberId)} is not in the cluster's member list: it was removed, or never finished joining\n` +
      "Use a survivor that is a member, or `keelson backup restore`.",
  );
}

/** Whether the other voters among `members` cannot commit anything without `self`. */
function isInEveryQuorum(self: ClusterMember, members: readonly ClusterMember[]): boolean {
  const voters = votersOf(members);
  return voters.filter(({ id }) => id !== self.id).length < quorumOf(voters.length);
}

/**
 * Refuses recovery if this member and the reachable ones form a quorum. `isOutdated` selects the advice for a member
 * that is held, or lacks entries of the archive or the end of its WAL.
 */
function refuseWithQuorum(
  self: ClusterMember,
  others: readonly ClusterMember[],
  reachable: readonly ClusterMember[],
  isOutdated: boolean,
): void {
  const own = self.isLearner ? 0 : 1;
  const count = others.length + own;
  if (reachable.length + own < quorumOf(count)) return;
  const names = reachable.map(nameOf).join(" and ");
  const who = reachable.length === 0
    ? `${self.name} is the only voter of its cluster`
    : `${names} ${reachable.length === 1 ? "is" : "are"} reachable, which makes a quorum with ${self.name}`;
  if (isOutdated) {
    throw failed(
      `${who}\nIf they serve the right data, there is nothing to recover. To replace their data, stop all members and run this again.`,
    );
  }
  throw failed(
    `nothing to recover: ${who}\nStart ${self.name} as before. (If another program listens on a member's peer URL, stop it first.)` +
      "\nMembers with --cluster-peers listen even if their disk is empty: stop those that have lost their data, too.",
  );
}

interface Findings {
  readonly stopped: StoppedMember;
  readonly self: ClusterMember;
  readonly others: readonly ClusterMember[];
  readonly reachable: readonly ClusterMember[];
  /** A backup is used. */
  readonly hasArchive: boolean;
  readonly archived: End | undefined;
  readonly archivedCount: number;
  readonly state: OfflineState;
  /** The highest revision in `state` or anywhere in the backup. */
  readonly newest: number;
  /** Every acknowledged write is known to be in `state`. */
  readonly isComplete: boolean;
}

function describe(findings: Findings): string {
  const { stopped: { last, timed }, self, others, reachable, archived, archivedCount, state, isComplete } = findings;
  const rows = [
    [
      `Member ${self.name}`,
      positionText(last) + (timed === undefined ? "" : `, revision ${timed.revision} of ${timeText(timed.ms)}`),
    ],
    ...archived === undefined
      ? findings.hasArchive
        ? [["Archive", "has no timeline that continues this member's data; nothing is taken from it"]]
        : []
      : [["Archive", `${positionText(archived)}, revision ${archived.revision} of ${timeText(archived.ms)}`]],
    [
      "Others",
      others.map((member) => `${nameOf(member)}: ${reachable.includes(member) ? "reachable" : "unreachable"}`).join(
        ", ",
      ),
    ],
  ];
  const width = Math.max(...rows.map(([name]) => name.length)) + 3;
  return [
    ...rows.map(([name, text]) => name.padEnd(width) + text),
    `The recovered data ends at revision ${state.revision}${
      archivedCount === 0 ? "" : `, with ${archivedCount} entries from the archive`
    }.`,
    isComplete
      ? `Nothing that was acknowledged is lost: every quorum included ${self.name}.`
      : `May be lost: writes that other members acknowledged without ${self.name} after entry ${state.index}. ` +
        `${self.name} may itself have reported some of them as done.`,
    ...isComplete || findings.hasArchive
      ? []
      : ["A backup may hold those writes: if the cluster has one, run this command with --archive URL."],
    ...isComplete ? [] : [`Warning: ${LATER_REVOCATIONS_WARNING}.`],
    ...findings.newest > state.revision
      ? [`The backup also has other data, up to revision ${findings.newest}: see \`keelson backup list\`.`]
      : [],
    "If other data directories survived, run this on each. Keep the one with the highest term, then the highest entry.",
    "",
  ].join("\n");
}

function positionText({ index, term }: { readonly index: number; readonly term: number }): string {
  return `last entry ${index} of term ${term}`;
}

async function isWanted(
  { name }: ClusterMember,
  cluster: string,
  isAgreed: boolean,
  console: Console,
): Promise<boolean> {
  if (isAgreed) return true;
  const question = `Turn ${name} into a single-member cluster?`;
  if (console.isInputTerminal && await askConfirmation(console, cluster, question, "out")) return true;
  console.out(`Nothing was changed.${console.isInputTerminal ? "" : " To proceed, run the command with --yes."}\n`);
  return false;
}
