/**
 * The descriptors from 3 on that this process has inherited, as after `9>file` or `<(command)`. Bun marks them as
 * close-on-exec before any script runs, so that flag cannot tell them from its own.
 */

import { fstatSync, readdirSync, readlinkSync } from "node:fs";
import { attempt } from "../../../base/errors/attempt.ts";
import { rawBytes } from "../../../base/text/raw_text.ts";
import { earlyCalls, stringArray } from "./calls.ts";

/** When the first script runs, the runtime holds only its event loop open. A test of `lock` checks that. */
const EVENT_LOOP = /^anon_inode:\[(?:eventpoll|eventfd|timerfd)\]$/;
/** F_SETFD */
const SET_FLAGS = 2;

/** The identity of each descriptor's file at the start. */
const recorded = new Map<number, string>();

/** Call it before Keelson opens anything, which includes the first use of a standard stream. */
export function recordDescriptors(): void {
  for (const fd of attempt(() => readdirSync("/proc/self/fd").map(Number)) ?? []) {
    if (fd < 3 || EVENT_LOOP.test(attempt(() => readlinkSync(`/proc/self/fd/${fd}`)) ?? "")) continue;
    const identity = identityOf(fd);
    if (identity !== undefined) recorded.set(fd, identity);
  }
}

/** A thread of the runtime may have been reading a file at the start. Its number is then free, or names another file. */
export function inheritedDescriptors(): number[] {
  return [...recorded.keys()].filter((fd) => identityOf(fd) === recorded.get(fd));
}

function identityOf(fd: number): string | undefined {
  const status = attempt(() => fstatSync(fd, { bigint: true }));
  return status && `${status.dev}:${status.ino}`;
}

/** Clears close-on-exec. The runtime's own ways to start a program still close the descriptors. */
export function keepAcrossExec(descriptors: readonly number[]): void {
  for (const fd of descriptors) earlyCalls()?.fcntl(fd, SET_FLAGS, 0);
}

/**
 * Like `process.execve`, which closes all but the standard streams. Returns if no other descriptor was inherited, or if
 * the program cannot be executed.
 */
export function executeWithDescriptors(path: string, words: readonly string[], environment: NodeJS.ProcessEnv): void {
  const descriptors = inheritedDescriptors();
  const calls = descriptors.length === 0 ? undefined : earlyCalls();
  if (calls === undefined) return;
  keepAcrossExec(descriptors);
  const variables = Object.entries(environment).map(([name, text]) => `${name}=${text}`);
  calls.execve(rawBytes(`${path}\0`), stringArray(words, calls.addressOf), stringArray(variables, calls.addressOf));
}
