/**
 * Starts a program through libc. The runtimes reset every signal in a child, and cannot pass bytes that are not UTF-8.
 * Bun also reports the exit code 0 after a real-time signal.
 */

import { constants } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { getSystemErrorName } from "node:util";
import { utf8 } from "../../base/bytes.ts";
import { rawBytes } from "../../base/text/raw_text.ts";
import { timerDelay } from "../../base/time/timers.ts";
import { keepAcrossExec, stringArray, withOpenFilesLimit } from "./inherited/mod.ts";
import { loadLibc } from "./libc.ts";
import { addressTaker, type Library, openLibrary, type Signature } from "./library.ts";
import { setSignalAction } from "./signal_actions.ts";

const SYMBOLS = {
  posix_spawnattr_init: [["ptr"], "i32"],
  posix_spawnattr_setflags: [["ptr", "i32"], "i32"],
  posix_spawnattr_setsigdefault: [["ptr", "ptr"], "i32"],
  posix_spawn_file_actions_init: [["ptr"], "i32"],
  posix_spawn_file_actions_addopen: [["ptr", "i32", "ptr", "i32", "u32"], "i32"],
  posix_spawn_file_actions_addclose: [["ptr", "i32"], "i32"],
  posix_spawn_file_actions_destroy: [["ptr"], "i32"],
  posix_spawnp: [["ptr", "ptr", "ptr", "ptr", "ptr", "ptr"], "i32"],
  waitpid: [["i32", "ptr", "i32"], "i32"],
} satisfies Record<string, Signature>;
type Symbols = Library<keyof typeof SYMBOLS>;

/** More than the size of posix_spawnattr_t, posix_spawn_file_actions_t and sigset_t, in glibc and in musl. */
const STRUCT_SIZE = 512;
/** POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK. The mask of initialized attributes is empty. */
const RESET_SIGNALS = 4 | 8;
/** WNOHANG */
const NO_HANG = 1;
/** The runtime does not know of the child, so its end is polled for, at intervals that grow up to this. */
const POLL_MS_MAX = 50;

/** How a program has ended, in the terms of a ChildProcess. */
export type Ending = readonly [code: number | null, signal: NodeJS.Signals | null];

export interface Started {
  readonly pid: number;
  readonly ended: Promise<Ending>;
}

/** What a program would have got from the parent of this process, and does not inherit by itself. */
export interface Inheritance {
  readonly ignored: readonly NodeJS.Signals[];
  /** The open descriptors from 3 on. */
  readonly descriptors: readonly number[];
  /** The soft limit on open files, if it has been raised since. */
  readonly openFilesLimit: number | undefined;
}

let opening: Promise<Symbols> | undefined;

/**
 * Starts `command` with this process's stdout and stderr, and with an inheritance, whose signals this process then
 * ignores too. Resolves to undefined except on Linux, and rejects if the program cannot be executed.
 */
export async function posixSpawn(
  command: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
  { ignored, descriptors, openFilesLimit }: Inheritance,
): Promise<Started | undefined> {
  const path = (await loadLibc())?.path;
  if (path === undefined) return undefined;
  const variables = Object.entries(environment).flatMap(([name, text]) => text === undefined ? [] : `${name}=${text}`);
  if ([...command, ...variables].some((text) => text.includes("\0"))) {
    throw new Error("an argument or a variable contains a zero byte");
  }
  const libc = await (opening ??= openLibrary(path, SYMBOLS));
  const addressOf = await addressTaker();
  await setSignalAction(ignored, "ignore");
  const [attributes, actions] = [new Uint8Array(STRUCT_SIZE), new Uint8Array(STRUCT_SIZE)];
  libc.posix_spawnattr_init(attributes);
  libc.posix_spawnattr_setflags(attributes, RESET_SIGNALS);
  libc.posix_spawnattr_setsigdefault(attributes, allSignalsExcept(ignored));
  libc.posix_spawn_file_actions_init(actions);
  libc.posix_spawn_file_actions_addopen(actions, 0, utf8("/dev/null\0"), 0, 0);
  // Bun marks inherited descriptors as close-on-exec only from 4 on.
  if (!descriptors.includes(3)) libc.posix_spawn_file_actions_addclose(actions, 3);
  keepAcrossExec(descriptors);
  const [argv, envp] = [command, variables].map((texts) => stringArray(texts, addressOf));
  const pid = new Int32Array(1);
  const errno = withOpenFilesLimit(
    openFilesLimit,
    () => libc.posix_spawnp(pid, rawBytes(`${command[0]}\0`), actions, attributes, argv, envp) as number,
  );
  libc.posix_spawn_file_actions_destroy(actions);
  if (errno === 0) return { pid: pid[0], ended: untilEnded(libc, pid[0]) };
  const code = getSystemErrorName(-errno);
  throw Object.assign(new Error(`cannot execute it (${code})`), { code });
}

function allSignalsExcept(signals: readonly NodeJS.Signals[]): Uint8Array {
  const set = new Uint8Array(STRUCT_SIZE).fill(0xff);
  for (const bit of signals.map((signal) => constants.signals[signal] - 1)) set[bit >> 3] &= ~(1 << (bit & 7));
  return set;
}

async function untilEnded(libc: Symbols, pid: number): Promise<Ending> {
  // A status that cannot be read counts as the exit code 255.
  const status = Int32Array.of(0xff00);
  for (let ms = 1; libc.waitpid(pid, status, NO_HANG) === 0; ms = Math.min(POLL_MS_MAX, ms + 1)) {
    await delay(timerDelay(ms));
  }
  const number = status[0] & 0x7f;
  if (number === 0) return [status[0] >> 8, null];
  const name = Object.entries(constants.signals).find(([, value]) => value === number)?.[0];
  return [null, (name ?? String(number)) as NodeJS.Signals];
}
