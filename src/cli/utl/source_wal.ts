/**
 * The WAL beside a `member/snap/db` that a command reads. That file is a checkpoint: if the member was killed, its last
 * acknowledged writes are in the WAL only. A command that needs the state applies it here; one that describes the file
 * warns of it.
 *
 * A WAL that cannot be used to its end stops the command, until the operator accepts the loss with `--to-last-readable`.
 * So does a member's directory that lacks its WAL. A lone file is only warned of, because runbooks for etcd copy it alone.
 */

import * as fs from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { timeText } from "../../base/text/time_text.ts";
import { DAMAGED_VALUE, type Disk, DiskError } from "../../io/disk.ts";
import { canonicalPath, systemDisk } from "../../io/system/mod.ts";
import { MetaKey, type OfflineState, OldRequestError } from "../../member/mod.ts";
import { idText } from "../../cluster/membership/mod.ts";
import type { Entry } from "../../cluster/raft/mod.ts";
import type { BoltDatabase } from "../../storage/bolt/mod.ts";
import { DataDirectoryError } from "../../storage/data_directory.ts";
import { findSnapshot, readWal, type Truncation, Wal, WalError, type WalVisitor } from "../../storage/wal/mod.ts";
import {
  CommandError,
  type CommandLog,
  type Console,
  failed,
  type FlagValues,
} from "../../terminal/command_line/mod.ts";
import { randomSuffix } from "./data_directory.ts";
import type { MemberPlan, RestoreInterruption } from "./restored_member.ts";
import { readUint64 } from "./schema.ts";

export interface SourceWalOptions {
  readonly flags: FlagValues;
  readonly log: CommandLog;
  readonly interruption: RestoreInterruption;
  readonly plan: MemberPlan;
  /** Set for etcdutl, whose runbooks name the file in a member's directory wherever the WAL is. */
  readonly acceptsMissingWal: boolean;
}

export interface WalChoice {
  readonly log: Pick<CommandLog, "info" | "warn">;
  /** What the command does with the file, for warnings: "restoring". */
  readonly verb: string;
  /** The directory of `--source-wal-dir`, if the command has that flag. An unusable WAL there is an error. */
  readonly named?: string;
  /** Whether `--skip-wal` was given. */
  readonly skips?: boolean;
  /** Whether `--to-last-readable` was given. */
  readonly acceptsLoss: boolean;
  /** Whether a member's directory may lack its WAL. Default: only if `acceptsLoss`. */
  readonly acceptsMissingWal?: boolean;
  /** Set if the new cluster has other members, which may be restored from copies of the file without this WAL. */
  readonly isOneOfSeveral?: boolean;
  /** Called before each entry is applied. It throws to interrupt the replay. */
  readonly check?: () => void;
}

/** The WAL entries that come after the database's consistent index. */
interface Remainder {
  readonly memberId: bigint;
  /**
   * The entries to apply, even those not known to be committed, since the commit index lags behind what clients were
   * told.
   */
  readonly entries: readonly Entry[];
  /** The reason why the WAL could not be used to its end, so that entries may be missing. */
  readonly problem?: string;
  /** Set if the WAL was cut short. `entries` then has all that is left of it. */
  readonly truncation?: Truncation;
}

/**
 * Returns the state of a database that is being restored, with its WAL applied as --source-wal-dir and --skip-wal
 * direct; undefined if there is nothing to apply. The caller closes the state.
 */
export function applySourceWal(
  database: BoltDatabase,
  { flags, log, interruption, plan, acceptsMissingWal }: SourceWalOptions,
  load: () => Promise<OfflineState>,
): Promise<OfflineState | undefined> {
  return applyWal(database, load, {
    log,
    verb: "restoring",
    named: flags.string("source-wal-dir"),
    skips: flags.boolean("skip-wal"),
    acceptsLoss: flags.boolean("to-last-readable"),
    acceptsMissingWal,
    isOneOfSeveral: plan.members.length > 1,
    check: () => interruption.check(),
  });
}

/** Warns if the WAL has entries that the database file lacks. Commands that describe only the file call this. */
export async function warnOfWal(database: BoltDatabase, console: Console): Promise<void> {
  const { path } = database.file;
  const directory = walBeside(await pathInMember(path) ?? path);
  try {
    if (directory === "" || !await Wal.exists(systemDisk, directory)) return;
    const { entries } = await readRemainder(database, directory);
    const count = entries.filter(({ data }) => data.length > 0).length;
    if (count > 0) console.error(`Warning: the WAL in ${directory} has ${count} entries that this file lacks\n`);
  } catch (error) {
    if (!(error instanceof DiskError || error instanceof DataDirectoryError)) throw error;
    console.error(`Warning: the WAL in ${directory} may have writes that this file lacks: ${error.message}\n`);
  }
}

/** Returns the default WAL directory for `member/snap/db`, or "" if the file is not named `db`. */
function walBeside(path: string): string {
  return basename(path) === "db" ? join(dirname(path), "..", "wal") : "";
}

/**
 * Returns the path of a database file in a member's directory, or undefined for a lone copy. `path` may be a link to
 * that file, and the directory may be a renamed copy.
 */
export async function pathInMember(path: string): Promise<string | undefined> {
  for (const file of [resolve(path), await canonicalPath(path)]) {
    if (basename(file) !== "db" || basename(dirname(file)) !== "snap") continue;
    const member = dirname(dirname(file));
    if (basename(member) === "member" || await systemDisk.stat(join(member, "history")) !== undefined) return file;
  }
  return undefined;
}

/**
 * The state of `database` with its WAL applied, which the caller closes; undefined if there is nothing to apply. Throws
 * a CommandError, or a DiskError if there is no space to work in.
 */
export async function applyWal(
  database: BoltDatabase,
  load: () => Promise<OfflineState>,
  choice: WalChoice,
): Promise<OfflineState | undefined> {
  const { log, verb, named = "", skips = false, acceptsLoss, isOneOfSeveral = false, check = () => {} } = choice;
  const hasWalFlag = choice.named !== undefined;
  const { path } = database.file;
  const memberPath = await pathInMember(path);
  const directory = named || walBeside(memberPath ?? path);
  const skip = async (reason: string): Promise<undefined> => {
    if (named !== "") throw failed(`cannot use --source-wal-dir ${named}: ${reason}`);
    log.warn(`${verb} a database file without its WAL: writes after its last checkpoint are missing`, {
      path,
      "file-modified": timeText((await fs.stat(path)).mtimeMs),
      reason,
    });
  };
  const requireConsent = (reason: string): void => {
    if (acceptsLoss) return;
    throw failed(
      `the WAL in ${directory} cannot be applied to its end, so acknowledged writes may be missing: ${reason}\n` +
        "Prefer the files of another member, or a backup. To accept the loss, use --to-last-readable.",
    );
  };
  const skipUnusable = (reason: string): Promise<undefined> => {
    if (named === "") requireConsent(reason);
    return skip(reason);
  };
  if (skips) return await skip("--skip-wal is set");
  let state: OfflineState | undefined;
  let isRead = false;
  try {
    if (directory === "" || !await Wal.exists(systemDisk, directory)) {
      const isAccepted = acceptsLoss || choice.acceptsMissingWal;
      if (named === "" && memberPath !== undefined && !isAccepted) {
        const remedy = hasWalFlag ? "pass that directory with --source-wal-dir" : "link that directory there";
        throw missingWal(directory, remedy);
      }
      return await skip(
        `no WAL was found${
          named === "" && hasWalFlag ? "; if the member's WAL exists, pass it with --source-wal-dir" : ""
        }`,
      );
    }
    const remainder = await readRemainder(database, directory);
    // Unlike a member's start, a command can ask, so it also needs consent if the truncation is only likely.
    const truncation = remainder.truncation && `${basename(remainder.truncation.path)}: ${remainder.truncation.found}`;
    const { memberId, entries, problem = truncation } = remainder;
    isRead = true;
    if (entries.length === 0 && truncation !== undefined) {
      requireConsent(truncation);
      log.warn("the WAL ends with the database file: later writes are missing", { reason: truncation });
      return undefined;
    }
    if (entries.length === 0) return problem === undefined ? undefined : await skipUnusable(problem);
    state = await load();
    // Skip this check at index 0, since the database of a new member lists no members yet.
    if (state.index > 0 && !state.members.some(({ id }) => id === memberId)) {
      await state.close();
      state = undefined;
      return await skipUnusable(`the WAL belongs to member ${idText(memberId)}, which the database does not list`);
    }
    if (isOneOfSeveral && named === "") throw ambiguousSource(directory, entries.length);
    if (problem !== undefined) requireConsent(problem);
    const before = state.revision;
    const damage = await applyAll(state, entries, check);
    if (damage !== undefined) {
      // The failed entry is half applied, so reload and stop before it. The member stopped at the same entry, so it
      // acknowledged neither that entry nor a later one.
      const { index } = state;
      await state.close();
      state = await load();
      await applyAll(state, entries.filter((entry) => entry.index <= index), check);
      log.warn("a WAL entry needs a damaged value: it and all later ones are left out", {
        "entry": index + 1,
        "reason": damage.message,
      });
    }
    const fields = { "source-wal-dir": directory, "file-revision": before, "revision": state.revision };
    if (problem === undefined) log.info("applied the WAL to the database file", fields);
    else {log.warn("applied the readable part of a damaged WAL: later writes are missing", {
        ...fields,
        reason: problem,
      });}
    return state;
  } catch (error) {
    await state?.close();
    // A disk error after the WAL has been read fails the command, instead of dropping the WAL's writes.
    const isUnreadable = error instanceof DiskError && !isRead;
    if (!(isUnreadable || error instanceof DataDirectoryError || error instanceof OldRequestError)) throw error;
    return await skipUnusable(error.message);
  }
}

/** Applies `entries` to `state` in order. Stops at an entry that needs a damaged value, and returns that error. */
async function applyAll(
  state: OfflineState,
  entries: readonly Entry[],
  check: () => void,
): Promise<Error | undefined> {
  for (const entry of entries) {
    check();
    try {
      await state.apply(entry);
    } catch (error) {
      if (error instanceof DiskError && error.code === DAMAGED_VALUE) return error;
      throw error;
    }
  }
  return undefined;
}

/**
 * Chooses the file for replayed values that do not fit in memory. It is on the new data directory's file system, since
 * the temporary directory may be read-only or in memory.
 */
export async function spillFor({ dataDirectory }: MemberPlan): Promise<{ disk: Disk; path: string }> {
  let directory = resolve(dataDirectory);
  while (await systemDisk.stat(directory) === undefined) directory = dirname(directory);
  return { disk: systemDisk, path: join(directory, `keelson-restore-${randomSuffix()}.tmp`) };
}

export async function readRemainder(database: BoltDatabase, directory: string): Promise<Remainder> {
  const index = Number(await readUint64(database, MetaKey.CONSISTENT_INDEX));
  const term = Number(await readUint64(database, MetaKey.TERM));
  const from = await findSnapshot(systemDisk, directory) ?? { index: 0, term: 0 };
  const unusable = (problem: string): Remainder => ({ memberId: 0n, entries: [], problem });
  if (from.index > index) {
    return unusable(`the WAL continues from entry ${from.index}, but the database ends at entry ${index}`);
  }
  let memberId = 0n;
  let problem: string | undefined;
  let truncation: Truncation | undefined;
  /** The term that the WAL has at the last entry of the database. */
  let walTerm = from.index === index ? from.term : undefined;
  const entries: Entry[] = [];
  const entry = (found: Entry): void => {
    if (found.index === index) walTerm = found.term;
    if (found.index > index) entries.push({ ...found, data: found.data.slice() });
  };
  try {
    const visitor: WalVisitor = { metadata: (found) => memberId = found.memberId, entry };
    const snapDirectory = dirname(await pathInMember(database.file.path) ?? database.file.path);
    const end = await readWal(systemDisk, directory, from, visitor, { snapDirectory });
    end.tail.forEach(entry);
    truncation = end.truncation;
  } catch (error) {
    if (!(error instanceof WalError || error instanceof DiskError)) throw error;
    problem = error.message;
  }
  if (walTerm === undefined) {
    return unusable(problem ?? `the WAL ends before entry ${index}, the last one in the database`);
  }
  // etcd before 3.5 stores no term.
  if (term !== 0 && walTerm !== term) return unusable(`the WAL and the database disagree about entry ${index}`);
  return { memberId, entries, problem, truncation };
}

/**
 * The error for restoring one of several members from a database file whose WAL has further entries. If the others were
 * restored from a copy of the file alone, the members would silently start from different data.
 */
function ambiguousSource(directory: string, entryCount: number): CommandError {
  return failed(
    `the WAL in ${directory} has ${entryCount} entries that the database file lacks, and all members of the new ` +
      "cluster must start from the same data\n" +
      "Restore a single member and add the others with --join. Or give every member a copy of this WAL with\n" +
      "--source-wal-dir. Or discard those entries on every member with --skip-wal.",
  );
}

function missingWal(directory: string, remedy: string): CommandError {
  return failed(
    `the member's directory has no WAL in ${directory}, so its last acknowledged writes may be missing\n` +
      `If the member ran with --wal-dir, ${remedy}. To accept the loss, use --to-last-readable.`,
  );
}
