/** How every command treats signals, as a Go program does. */

/** The signals that stop the process, with their POSIX numbers. */
const STOP_SIGNALS = { SIGINT: 2, SIGTERM: 15 } as const;

/**
 * Makes the process ignore SIGUSR1 and SIGUSR2, and exit on a stop signal even if it runs as PID 1. Call it before any
 * command registers signal handlers of its own.
 */
export function handleProcessSignals(): void {
  // Ignore SIGUSR1 and SIGUSR2, because log rotation scripts commonly send them to daemons.
  if (process.platform !== "win32") {
    for (const signal of ["SIGUSR1", "SIGUSR2"]) process.on(signal, () => {});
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
