/**
 * A member that is removed or must stop serving does not exit, which would make its supervisor restart it forever. It
 * starts again in the same process, and waits: either with an empty disk to be added again, or with its data until the
 * conflict that stopped it is resolved.
 */

import process from "node:process";
import type { Config } from "../../config/mod.ts";
import type { Logger } from "../../io/log.ts";
import { systemClock, systemDisk, systemEntropy } from "../../io/system/mod.ts";
import { MemberRemovedError } from "../../member/mod.ts";
import type { RunningServer } from "../signals.ts";
import { DiskState } from "./disk_state.ts";
import { HeldError, UnusedDataError } from "./pilot.ts";

export async function startRejoining(
  config: Config,
  log: Logger,
  start: () => Promise<RunningServer>,
): Promise<RunningServer> {
  const setAsideAfter = async (reason: Error): Promise<void> => {
    if (reason instanceof HeldError) return;
    await (await DiskState.open({ config, log, disk: systemDisk, clock: systemClock, entropy: systemEntropy }))
      .setAside({ isUnused: reason instanceof UnusedDataError });
  };
  const startAsMember = async (): Promise<RunningServer> => {
    for (;;) {
      try {
        return await start();
      } catch (error) {
        if (!isRemovedOrHeld(error)) throw error;
        await setAsideAfter(error);
      }
    }
  };
  /** Undefined while the member waits to join again. The process can then exit without stopping anything. */
  let server: RunningServer | undefined = await endingOnSignal(startAsMember());
  let isStopping = false;
  const supervise = async (): Promise<Error> => {
    for (;;) {
      const reason = await server!.failure;
      if (!isRemovedOrHeld(reason) || isStopping) return reason;
      await server!.stop();
      server = undefined;
      await setAsideAfter(reason);
      server = await startAsMember();
    }
  };
  return {
    hasAuthentication: server.hasAuthentication,
    failure: supervise().catch((error: Error) => error),
    async stop() {
      isStopping = true;
      await server?.stop();
    },
  };
}

function isRemovedOrHeld(error: unknown): error is MemberRemovedError | HeldError {
  return error instanceof MemberRemovedError || error instanceof HeldError;
}

/**
 * Awaits `waiting`, and exits on SIGTERM or SIGINT meanwhile if this process has PID 1. That process ignores signals
 * that it does not handle, and a container that waits for its peers must still stop.
 */
async function endingOnSignal<T>(waiting: Promise<T>): Promise<T> {
  if (process.pid !== 1) return await waiting;
  const exit = () => process.exit(0);
  process.on("SIGTERM", exit).on("SIGINT", exit);
  try {
    return await waiting;
  } finally {
    process.off("SIGTERM", exit).off("SIGINT", exit);
  }
}
