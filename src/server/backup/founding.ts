/** Keeps a member with etcd's flags from founding an empty cluster while its backup holds the data of an earlier one. */

import { type Condition, condition } from "../../base/conditions/condition.ts";
import { type Config, ConfigError } from "../../config/mod.ts";
import type { Logger } from "../../io/log.ts";
import type { TaskGroup } from "../../io/tasks.ts";
import type { ClusterOrigin } from "../../member/mod.ts";
import type { BackupLookout } from "./lookout.ts";

/** The pause between attempts to read the backup. */
const RETRY_MS = 2000;

export interface FoundingParts {
  readonly config: Config;
  readonly backup: Pick<BackupLookout, "address" | "flags" | "state" | "problem" | "refresh">;
  readonly tasks: Pick<TaskGroup, "sleep">;
  readonly log: Logger;
  readonly onWait: (reasons: readonly Condition[]) => void;
}

/**
 * Resolves to the result of `askPeers` once a peer runs the cluster, or the backup is known to be empty. It waits
 * while the backup cannot be read, and rejects with a ConfigError if the backup holds a cluster.
 */
export async function foundUnlessBackedUp(
  parts: FoundingParts,
  askPeers: () => Promise<ClusterOrigin>,
): Promise<ClusterOrigin> {
  const { backup, tasks, log, onWait } = parts;
  let loggedProblem: string | undefined;
  for (;;) {
    const origin = await askPeers();
    if ("existing" in origin || origin.isRunning) return origin;
    // The peers were asked again after the backup was read, since they may have founded the cluster and written it.
    if (backup.state !== "unknown") throw refusalOf(parts);
    await backup.refresh(0);
    const { problem, state } = backup;
    if (state !== "unknown") {
      onWait([]);
      if (state === "empty") return origin;
      continue;
    }
    onWait([condition("BACKUP_UNREADABLE", { error: problem ?? "its listing is invalid" })]);
    if (problem !== loggedProblem) {
      log.warn("waiting to read the backup before founding a cluster", {
        error: problem,
        remedy: "make it readable, or start without --backup-to",
      });
    }
    loggedProblem = problem;
    await tasks.sleep(RETRY_MS);
  }
}

function refusalOf({ config, backup }: FoundingParts): ConfigError {
  const { dataDir, walDir, isWalDirDedicated, name } = config;
  const peerUrls = config.initialAdvertisePeerUrls.map(({ text }) => text);
  const restore = [
    ...["keelson backup restore", ...backup.flags, "--data-dir", dataDir],
    ...isWalDirDedicated ? ["--wal-dir", walDir] : [],
    ...["--name", name, "--initial-cluster", peerUrls.map((url) => `${name}=${url}`).join(",")],
    ...["--initial-advertise-peer-urls", peerUrls.join(",")],
  ].join(" ");
  return new ConfigError(
    `${dataDir} is empty, but the backup in ${backup.address} holds data, so this member does not found an empty ` +
      "cluster. Check that its volume is mounted. If the data is lost, restore it with " +
      `\`${restore}\`; further members then use --join. To begin afresh, choose another --backup-to`,
  );
}
