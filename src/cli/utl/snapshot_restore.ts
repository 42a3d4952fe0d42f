/**
 * `snapshot restore`: the data directory of a new member, with the contents of a snapshot.
 *
 * A restore of a single member drops the former cluster's NOSPACE alarm; etcdutl keeps it. If you restore a cluster of
 * several members, the alarm stays, and the command warns of it.
 */

import { join } from "node:path";
import { systemDisk } from "../../io/system/mod.ts";
import { OfflineState } from "../../member/mod.ts";
import type { BoltDatabase } from "../../storage/bolt/mod.ts";
import {
  badArguments,
  type Console,
  ExitCode,
  failed,
  type FlagValues,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { Continuation } from "./continuation.ts";
import { withDatabase } from "./database.ts";
import { DIGEST_SIZE } from "../snapshot_file.ts";
import { checkDigest, hasDigest } from "./digest.ts";
import {
  asRestoreError,
  type MemberPlan,
  planMember,
  requireVacant,
  RestoreInterruption,
  writeMember,
} from "./restored_member.ts";
import { LATER_REVOCATIONS_WARNING } from "./revocations_warning.ts";
import { Buckets } from "./rewrite.ts";
import { refuseRecordedDamage, salvageState } from "./salvage.ts";
import { applySourceWal, type SourceWalOptions, spillFor } from "./source_wal.ts";

/** Whose defaults apply. Only Keelson's raise the revision unasked: see new_history.ts. */
type Defaults = "keelson" | "etcdutl";

export async function restoreSnapshot(
  invocation: Invocation,
  defaults: Defaults,
): Promise<number> {
  const { flags, arguments: paths, console } = invocation;
  const { source, bump } = readSourceFlags(flags, paths, defaults);
  const planned = await planMember(flags, bump ?? 0n);
  const continuation = bump === undefined ? new Continuation(invocation, planned) : undefined;
  const plan: MemberPlan = {
    ...planned,
    continuesAt: continuation && ((latest) => continuation.revisionAfter(latest)),
  };
  const fields = {
    path: source,
    "wal-dir": plan.walDirectory || join(plan.dataDirectory, "member", "wal"),
    "data-dir": plan.dataDirectory,
    "snap-dir": join(plan.dataDirectory, "member", "snap"),
    "initial-memory-map-size": flags.integer("initial-memory-map-size"),
  };
  using interruption = new RestoreInterruption(console);
  try {
    await requireVacant(plan.dataDirectory, plan.walDirectory);
    (await console.log()).info("restoring snapshot", fields);
    await requireDigest(source, flags.boolean("skip-hash-check"));
    await continuation?.check();
    await withDatabase(
      source,
      flags.duration("timeout"),
      interruption.progress,
      (database) =>
        restoreFrom(database, { flags, interruption, plan, acceptsMissingWal: defaults === "etcdutl" }, console),
    );
    await continuation?.record();
    (await console.log()).info("restored snapshot", fields);
    if (defaults === "keelson") (await console.log()).warn(LATER_REVOCATIONS_WARNING, {});
    return ExitCode.SUCCESS;
  } catch (error) {
    if (interruption.exitCode === undefined) throw asRestoreError(error);
    console.error("Error: interrupted; nothing was restored\n");
    return interruption.exitCode;
  }
}

/** `bump` is undefined for the default raise. Throws a CommandError for an invalid combination of flags and arguments. */
function readSourceFlags(
  flags: FlagValues,
  paths: readonly string[],
  defaults: Defaults,
): { source: string; bump: bigint | undefined } {
  if (paths.length !== 1) throw badArguments("snapshot restore requires exactly one argument");
  const bump = flags.integer("bump-revision");
  if ((bump > 0n) !== flags.boolean("mark-compacted")) {
    throw badArguments("--mark-compacted required if --revision-bump > 0");
  }
  if (flags.boolean("skip-wal") && flags.string("source-wal-dir") !== "") {
    throw badArguments("--skip-wal and --source-wal-dir cannot be used together");
  }
  if (
    flags.boolean("drop-damaged") &&
    new Set(flags.string("initial-cluster").split(",").map((part) => part.split("=")[0])).size > 1
  ) {
    throw badArguments(
      "--drop-damaged restores a single member, because all must start from the same data; add the others with --join",
    );
  }
  const isAsGiven = flags.isSet("bump-revision") || flags.isSet("mark-compacted") || defaults === "etcdutl";
  if (isAsGiven && defaults === "keelson" && flags.isSet("continue-at")) {
    throw badArguments("--continue-at cannot be used with --bump-revision or --mark-compacted");
  }
  return { source: paths[0], bump: isAsGiven ? bump : undefined };
}

async function restoreFrom(
  database: BoltDatabase,
  given: Omit<SourceWalOptions, "log">,
  console: Console,
): Promise<void> {
  const { flags, interruption, plan } = given;
  if (!flags.boolean("skip-hash-check")) await checkDigest(database.file, interruption.progress);
  if (!flags.boolean("drop-damaged")) await refuseRecordedDamage(database);
  const options = { ...given, log: await console.log() };
  const state =
    await (flags.boolean("drop-damaged") ? salvageState(database, options) : verifiedState(database, options));
  try {
    const buckets = state === undefined
      ? await Buckets.ofDatabase(database, interruption.progress)
      : Buckets.ofState(state.buckets());
    await writeMember(plan, buckets, console, interruption);
  } finally {
    await state?.close();
  }
}

/**
 * Verifies the file and applies its WAL. Returns undefined if there is none to apply, so the rows can just be copied.
 */
async function verifiedState(database: BoltDatabase, options: SourceWalOptions): Promise<OfflineState | undefined> {
  const { flags, log, plan, interruption: { progress } } = options;
  await progress.reading("verifying", database.size, () => database.verifyAll());
  // Only a saved snapshot has a digest. Any other file comes from a data directory.
  if (hasDigest(await database.file.size()) && flags.string("source-wal-dir") === "") return undefined;
  const spill = await spillFor(plan);
  const load = () => progress.reading("loading", database.size, () => OfflineState.load(database, log, spill));
  return await applySourceWal(database, options, load);
}

/** Checks that the file has a digest, as etcdutl does before it reads the rest. Throws a CommandError. */
async function requireDigest(source: string, skipsDigest: boolean): Promise<void> {
  const stat = await systemDisk.stat(source);

  if (stat === undefined) throw failed(`open ${source}: no such file or directory`);
  if (stat.isDirectory) throw failed(`read ${source}: is a directory`);
  if (stat.size < DIGEST_SIZE) throw failed(`seek ${source}: invalid argument`);
  if (!skipsDigest && !hasDigest(stat.size)) throw failed("snapshot missing hash but --skip-hash-check=false");
}
