/** Starts the members of `dev` and `demo` as child processes of this executable, in a temporary directory. */

import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { ownCommand } from "../../io/system/mod.ts";
import { localCluster, type LocalMember, type MemberAddress } from "../../package/local/mod.ts";
import { badArguments, type Console, failed, type FlagValues } from "../../terminal/command_line/mod.ts";

const PORT_MAX = 65_535;
const SHARED_MEMORY_ADVICE = "The data goes to /dev/shm, which is too small in most containers.\n" +
  "Set TMPDIR to a writable directory, or start the container with --tmpfs /tmp.";

/**
 * Creates a temporary directory. /dev/shm is only the fallback, because a container has 64 MiB there, which one WAL
 * segment fills. Throws a CommandError.
 */
export function temporaryDirectory(prefix: string, console: Console): string {
  let failure: Error | undefined;
  // In a container with a read-only file system, only /dev/shm is writable.
  for (const parent of [tmpdir(), "/dev/shm"]) {
    try {
      const directory = mkdtempSync(join(parent, prefix));
      if (failure !== undefined) console.error(`Warning: cannot write to ${tmpdir()}. ${SHARED_MEMORY_ADVICE}\n`);
      return directory;
    } catch (error) {
      failure ??= error as Error;
    }
  }
  throw failed(`cannot create a temporary directory: ${failure?.message}`);
}

/** Returns `--port`. Throws a CommandError unless it and the next `following` ports are valid port numbers. */
export function firstPort(flags: FlagValues, following: number): number {
  const port = Number(flags.integer("port"));
  if (port >= 1 && port + following <= PORT_MAX) return port;
  throw badArguments(`--port must be from 1 to ${PORT_MAX - following}`);
}

/** Creates members that skip fsync, since their data need not survive a crash of the machine. */
export function ownMembers(
  directory: string,
  addresses: readonly MemberAddress[],
  flags: readonly string[],
): LocalMember[] {
  return localCluster(addresses, {
    command: ownCommand(),
    environment: process.env,
    directory,
    flags: ["--unsafe-no-fsync", ...flags],
  });
}

/** Starts the members. Resolves to false if the user interrupts first, and throws a CommandError if a start fails. */
export async function startAll(members: readonly LocalMember[], interrupted: Promise<unknown>): Promise<boolean> {
  try {
    const started = Promise.all(members.map((member) => member.start()));
    return await Promise.race([started.then(() => true), interrupted.then(() => false)]);
  } catch (error) {
    const { message } = error as Error;
    const advice = /already in use/.test(message) ? "\nChoose another port with --port." : "";
    throw failed(message + advice);
  }
}
