/** Stops a server on a signal or a fatal failure, and determines the exit code. */

import { constants } from "node:os";
import process from "node:process";
import { MemberRemovedError } from "../member/mod.ts";
import type { ProcessLogger } from "../observability/log/mod.ts";
import { raiseSignal } from "../terminal/mod.ts";

/** A server that responds to its clients. */
export interface RunningServer {
  /** Whether authentication was enabled when a member began to serve. */
  readonly hasAuthentication?: boolean;
  /** Drains and closes everything. Resolves once the process can exit safely. */
  stop(): Promise<void>;
  /** Resolves if the server cannot continue by itself (a failed fsync, a lost listener); never while all is well. */
  readonly failure: Promise<Error>;
}

export type StopSignal = "SIGTERM" | "SIGINT";

/** The signals' names in Go. */
const SIGNAL_NAMES: Record<StopSignal, string> = { SIGTERM: "terminated", SIGINT: "interrupt" };

/**
 * Waits for the end of `server` and returns the exit code. On SIGTERM or SIGINT the server is stopped and the signal
 * sent again, this time to its default action, so that the parent sees what ended the process. PID 1 exits with 0
 * instead, because the kernel applies no default action to it. A second signal meanwhile ends the process at once.
 */
export async function runUntilEnd(
  server: RunningServer,
  log: ProcessLogger,
  signal: Promise<StopSignal> = nextStopSignal(),
): Promise<number> {
  const end = await Promise.race([signal, server.failure]);
  if (end instanceof MemberRemovedError) {
    await server.stop();
    tellRemoved(log, end);
    return 0;
  }
  if (end instanceof Error) {
    await log.flush();
    log.fatal("the server cannot continue", { error: end });
    return 1;
  }
  log.info("received signal; shutting down", { signal: SIGNAL_NAMES[end] });
  await server.stop();
  if (process.pid === 1) return 0;
  await log.flush();
  raiseSignal(end);
  return 128 + constants.signals[end];
}

/** Logs that the cluster has removed this member. If the member was serving, its process then exits with code 0. */
export function tellRemoved(log: ProcessLogger, error: MemberRemovedError): void {
  log.warn("server error", { error });
  log.warn("data-dir used by this member must be removed");
}

/** Resolves with the first signal; from then on signals have their default action again. */
export function nextStopSignal(): Promise<StopSignal> {
  return new Promise((resolve) => {
    const listener = (signal: StopSignal) => {
      process.off("SIGTERM", listener);
      process.off("SIGINT", listener);
      resolve(signal);
    };
    process.on("SIGTERM", listener);
    process.on("SIGINT", listener);
  });
}
