/** `snapshot save` downloads a member's current database to a local file. */

import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { formatSize } from "../../base/text/size.ts";
import { DiskError, type File } from "../../io/disk.ts";
import { systemDisk } from "../../io/system/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { Maintenance } from "../../client/messages/mod.ts";
import { NO_RESERVE, requireSpace } from "../../storage/free_space.ts";
import {
  badArguments,
  CommandError,
  type Console,
  ExitCode,
  Interruption,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { TransferProgress } from "../../terminal/output/mod.ts";
import { existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { SnapshotFile } from "../snapshot_file.ts";
import { explain, openSession, type Session, withFirstLine } from "../../connection/mod.ts";

export async function saveSnapshot(invocation: Invocation): Promise<number> {
  const { arguments: paths, console } = invocation;
  if (paths.length !== 1) throw badArguments("snapshot save expects one argument <filename>");
  if (paths[0].endsWith("/") || (existsSync(paths[0]) && statSync(paths[0]).isDirectory())) {
    const text = `${paths[0]} is a directory: name a file, such as ${join(paths[0], "backup.db")}`;
    throw new CommandError(ExitCode.INTERRUPTED, text);
  }
  const session = await openSession(invocation);
  const { settings } = session;
  const { endpoints } = settings;
  if (endpoints.length !== 1) {
    throw new CommandError(
      ExitCode.INTERRUPTED,
      `snapshot must be requested to one selected node, not multiple [${endpoints.join(" ")}]`,
    );
  }
  const [path] = paths;
  using interruption = new Interruption(console);
  const timeout = settings.isCommandTimeoutSet
    ? timeoutSignal(settings.commandTimeoutMs)
    : new AbortController().signal;
  try {
    const version = await save(path, session, console, AbortSignal.any([interruption.signal, timeout]));
    console.out(`Snapshot saved at ${path}\n${version === "" ? "" : `Server version ${version}\n`}`);
    return ExitCode.SUCCESS;
  } catch (error) {
    if (interruption.exitCode !== undefined) {
      console.error("Error: interrupted; nothing was saved\n");
      return interruption.exitCode;
    }
    if (timeout.aborted) throw new CommandError(ExitCode.INTERRUPTED, "context deadline exceeded");
    throw error;
  }
}

/** Returns the server's storage version. On failure, throws a CommandError and leaves the file at `path` unchanged. */
async function save(path: string, session: Session, console: Console, signal: AbortSignal): Promise<string> {
  const partPath = `${path}.part`;
  const file = await systemDisk.open(partPath, { write: true, create: true }).catch(couldNot(`open ${partPath}`));
  const progress = new TransferProgress(console, "saving");
  try {
    await file.truncate(0);
    (await console.log()).info("created temporary db file", { path: partPath });
    const version = await fetchSnapshot(session, file, console, progress, signal);
    await file.close();
    await systemDisk.rename(partPath, path).catch(couldNot(`rename ${partPath} to ${path}`));
    await systemDisk.syncDirectory(dirname(path));
    (await console.log()).info("saved", { path });
    return version;
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    throw new CommandError(ExitCode.INTERRUPTED, `could not write snapshot: ${error.message}`);
  } finally {
    progress.clear();
    session.caller.close();
    await file.close();
    await systemDisk.remove(partPath);
  }
}

async function fetchSnapshot(
  { caller, settings }: Session,
  file: File,
  console: Console,
  progress: TransferProgress,
  signal: AbortSignal,
): Promise<string> {
  const beganMs = performance.now();
  const endpoint = settings.endpoints[0];
  const target = new SnapshotFile(file);
  let version: string | undefined;
  try {
    for await (const piece of caller.stream(Maintenance.snapshot, {}, { signal })) {
      if (version === undefined) {
        (await console.log()).info("fetching snapshot", { endpoint });
        await requireSpace(systemDisk, file.path, piece.blob.length + Number(piece.remaining_bytes), NO_RESERVE);
      }
      version = piece.version;
      await target.add(piece.blob);
      progress.show(target.size, target.size + Number(piece.remaining_bytes));
    }
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof EtcdError)) throw error;
    const reason = await explain(error, settings);
    // An unsent request has already been retried until --dial-timeout expired. etcdctl retries forever.
    const text = error.isUnsent
      ? withFirstLine(reason, (first) => {
        return `${endpoint} could not be reached within ${formatDuration(settings.dialTimeoutMs)} (${first})`;
      })
      : `could not write snapshot: ${reason}`;
    throw new CommandError(ExitCode.INTERRUPTED, text);
  }
  await target.finish();
  const size = target.size;
  const took = formatDuration(performance.now() - beganMs);
  progress.clear();
  (await console.log()).info("fetched snapshot", { endpoint, size: formatSize(size), took, "etcd-version": version });
  return version ?? "";
}

/** Returns a handler that rethrows an error in etcdctl's words. */
function couldNot(action: string): (error: Error) => never {
  return (error) => {
    throw new CommandError(ExitCode.INTERRUPTED, `could not ${action} (${error.message})`);
  };
}
