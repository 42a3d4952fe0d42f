/** Runs an archiver until it is stopped, and retries after every failure. */

import { pause } from "../../io/system/clock/mod.ts";
import type { Archiver } from "../../backup/mod.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { BACKUP_LAST_ROUND_MS, BACKUP_POLL_MS, BACKUP_RETRY_MS, BACKUP_RETRY_MS_MAX } from "../../base/limits.ts";
import { Backoff } from "../../base/time/backoff.ts";
import type { Logger } from "../../io/log.ts";

/** The pause between attempts to upload the last entries. */
const FINISH_PAUSE_MS = 250;
/** The maximum number of failed attempts. Within each, the object store's client also retries every request. */
const FINISH_FAILURES_MAX = 8;

export interface KeeperOptions {
  readonly archiver: Archiver;
  readonly log: Logger;
  readonly stop: AbortSignal;
  /** After `stop`, keep uploading new entries for up to this long, since the member may be draining its clients. */
  readonly lingerMs: number;
  /** Called about once a second, with the number of failed rounds so far, and whether the last round has failed. */
  readonly onProgress: (failureCount: number, isFailing: boolean) => void;
}

/**
 * Runs the archiver, with retries after failures, until `stop` is aborted, and then uploads the remaining entries.
 * Resolves to undefined once they are stored, or to the reason why that failed.
 */
export async function keepBackup(
  { archiver, log, stop, lingerMs, onProgress }: KeeperOptions,
): Promise<string | undefined> {
  let failureCount = 0;
  let isFailing = false;
  let polledMs = performance.now();
  let problem = `the store did not respond within ${formatDuration(BACKUP_LAST_ROUND_MS)}`;
  const ended = new AbortController();

  const work = async (): Promise<void> => {
    const backoff = new Backoff(BACKUP_RETRY_MS, BACKUP_RETRY_MS_MAX);
    while (!stop.aborted) {
      let waitMs = BACKUP_POLL_MS;
      try {
        polledMs = performance.now();
        await archiver.round();
        if (isFailing) log.info("the backup works again");
        isFailing = false;
        backoff.reset();
      } catch (error) {
        failureCount++;
        isFailing = true;
        waitMs = backoff.next();
        log.warn("the backup failed; retrying", { "error": (error as Error).message, "after": formatDuration(waitMs) });
      }
      onProgress(failureCount, isFailing);
      await pause(waitMs, stop);
    }
  };

  /** Keeps recording entry times and checking free disk space while an upload is slow or waits for a retry. */
  const poll = async (): Promise<void> => {
    while (!stop.aborted) {
      await pause(BACKUP_POLL_MS / 4, stop);
      if (stop.aborted || performance.now() - polledMs < BACKUP_POLL_MS * 1.1) continue;
      polledMs = performance.now();
      // Errors are ignored here, because the next `archiver.round` reports the same error.
      await archiver.observe().catch(() => {});
      onProgress(failureCount, isFailing);
    }
  };

  const finish = async (): Promise<boolean> => {
    const untilMs = performance.now() + lingerMs;
    let stored = -1;
    for (
      let left = FINISH_FAILURES_MAX;
      left > 0 && !ended.signal.aborted;
      await pause(FINISH_PAUSE_MS, ended.signal)
    ) {
      try {
        // If the member no longer responds, continue until the deadline, because it may still be saving its database.
        const hasResponded = await archiver.finish();
        if ((hasResponded && stored === archiver.storedIndex) || performance.now() >= untilMs) return true;
        stored = archiver.storedIndex;
      } catch (error) {
        left--;
        problem = (error as Error).message;
      }
    }
    return false;
  };

  const finished = work().then(finish);
  void poll();
  await new Promise((resolve) => stop.aborted ? resolve(undefined) : stop.addEventListener("abort", resolve));
  const isComplete = await Promise.race([finished, pause(BACKUP_LAST_ROUND_MS, ended.signal).then(() => false)]);
  ended.abort();
  return isComplete ? undefined : problem;
}
