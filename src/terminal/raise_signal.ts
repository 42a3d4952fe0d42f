/** The POSIX signal numbers. A shell reports an exit by a signal as 128 plus its number. */
export const SIGNALS = { SIGHUP: 1, SIGINT: 2, SIGPIPE: 13, SIGTERM: 15 } as const;

/**
 * Sends a signal to this process. On Windows the signal's handlers are called directly, because `kill` would skip them
 * and end the process with the exit code of a failure.
 */
export function raiseSignal(signal: "SIGINT" | "SIGTERM" | "SIGHUP"): void {
  if (process.platform !== "win32") process.kill(process.pid, signal);
  else if (!process.emit(signal, signal)) process.exit(128 + SIGNALS[signal]);
}
