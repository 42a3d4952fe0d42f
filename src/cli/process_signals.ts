/** How every command treats signals, as a Go program does. */

/** The signals that stop the process, with their POSIX numbers. */
const STOP_SIGNALS = { SIGINT: 2, SIGTERM: 15 } as const;

/** The exit code of a Go program after SIGQUIT. */
const QUIT_CODE = 2;

/**
 * Makes the process ignore SIGUSR1 and SIGUSR2, exit on SIGQUIT without a core dump, and exit on a stop signal even if
 * it runs as PID 1. Call it before any command registers signal handlers of its own.
 */
export function handleProcessSignals(): void {
  // Ignore SIGUSR1 and SIGUSR2, because log rotation scripts commonly send them to daemons.
  if (process.platform !== "win32") {
    for (const signal of ["SIGUSR1", "SIGUSR2"]) process.on(signal, () => {});
    process.on("SIGQUIT", quit);
  }
  // The kernel drops a signal for process 1, as in a container, unless it has a handler. So the handlers below exit, as
  // the default action would, unless the command has a handler of its own. They are registered first, so they see the
  // command's handler even if it removes itself when it runs.
  if (process.pid !== 1) return;
  for (const [signal, number] of Object.entries(STOP_SIGNALS)) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(128 + number);
    });
  }
}

/**
 * Keeps a server's values and keys out of core dumps, also if it aborts or crashes. SIGQUIT then gets its default action
 * back, which unlike a handler also ends a server that hangs. PID 1 has no default action.
 */
export async function handleServerSignals(): Promise<void> {
  const { forbidCoreDumps, keepExitStatuses } = await import("../io/system/mod.ts");
  await keepExitStatuses();
  if (await forbidCoreDumps() && process.pid !== 1) process.off("SIGQUIT", quit);
}

/** Exits, unless the command has a handler of its own, as `lock` does. */
function quit(): void {
  if (process.listenerCount("SIGQUIT") === 1) process.exit(QUIT_CODE);
}
