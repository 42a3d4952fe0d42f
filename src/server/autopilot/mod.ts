/**
 * `--cluster-peers`: the process side of `src/cluster/autopilot`. It collects reports on the peer port, asks the pure
 * module what to do, and does it. Only a member with the flag loads its code.
 *
 * Invariants
 * 1. A vote for a founding plan, like the decision to found or to join, is durable before a report shows it and before
 *    a WAL exists.
 * 2. An identity whose WAL is gone is never used again.
 * 3. Data is moved, never deleted, and never on local evidence alone.
 * 4. The leader changes the membership in its own process, so no client credential is involved.
 * 5. A member with data asks its peers and its backup before it takes part in Raft, and waits only briefly for either.
 *
 * Read: formats, disk_state, report_poller, cluster_size, backups, backup_wait, narrator, data_keeper, member_controls,
 * pilot, rejoining, recorded_members, unplaced, metrics.
 */

import type { Config } from "../../config/mod.ts";
import type { Logger } from "../../io/log.ts";
import type { RunningServer } from "../signals.ts";
import type { Pilot, PilotParts } from "./pilot.ts";

export { autopilotMetrics, waitingPage } from "./metrics.ts";
export { awaitPlacement, findPlace } from "./unplaced.ts";
export type { Pilot };
export type { Start } from "./pilot.ts";

/**
 * Loads the autopilot's code, and creates the autopilot. Rejects with an Error that says what to do if
 * `--cluster-size-file` or the data directory cannot be used.
 */
export async function openPilot(parts: PilotParts): Promise<Pilot> {
  return await (await import("./pilot.ts")).Pilot.open(parts);
}

/** Runs `start`, and again with an empty disk whenever the cluster removes the member. */
export async function startRejoining(
  config: Config,
  log: Logger,
  start: () => Promise<RunningServer>,
): Promise<RunningServer> {
  return await (await import("./rejoining.ts")).startRejoining(config, log, start);
}
