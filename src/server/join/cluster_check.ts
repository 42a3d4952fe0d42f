/**
 * Checks `--join` against a data directory that already has a member. The directory may belong to another cluster: most
 * often the member was once started without `--join` and founded its own. It would then accept writes that the intended
 * cluster never sees.
 *
 * A member must also restart while the endpoints of `--join` are down or gone for good. So the start waits only briefly
 * for a response, and the check continues in the background.
 */

import { Backoff } from "../../base/time/backoff.ts";
import { EtcdError } from "../../client/mod.ts";
import { TaskGroup } from "../../io/tasks.ts";
import type { Logger } from "../../io/log.ts";
import { JoiningError } from "../../member/mod.ts";
import { type ClusterMember, idText } from "../../cluster/membership/mod.ts";
import { CommandError } from "../../terminal/command_line/mod.ts";
import type { RunningCluster } from "./cluster.ts";

/** How long the start waits for the first attempt. */
const START_WAIT_MS = 2000;
/** The first pause between attempts to reach the cluster. It doubles up to RETRY_MS_MAX. */
const RETRY_MS = 500;
const RETRY_MS_MAX = 30_000;

export interface ClusterCheckParts {
  readonly tasks: TaskGroup;
  readonly log: Logger;
  readonly endpoints: readonly string[];
  /** Opens a client for one endpoint. Throws a CommandError. */
  readonly reach: (endpoint: string) => RunningCluster;
  readonly member: { readonly clusterId: bigint; readonly members: readonly ClusterMember[] };
  /** Ends the member. */
  readonly onFailure: (reason: Error) => void;
}

interface Response {
  readonly endpoint: string;
  readonly clusterId: bigint;
}

export class ClusterCheck {
  /** Resolves when clients may be served; never, if the start is refused through `onFailure`. */
  readonly firstAttempt: Promise<void>;
  readonly #parts: ClusterCheckParts;
  readonly #open = new Set<RunningCluster>();
  /** The check's own tasks, which are stopped once it has a result. */
  readonly #tasks: TaskGroup;
  readonly #allowStart: () => void;
  #hasStarted = false;
  /** The newest response from another cluster. */
  #foreign: Response | undefined;

  constructor(parts: ClusterCheckParts) {
    this.#parts = parts;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.firstAttempt = promise;
    this.#allowStart = resolve;
    const tasks = this.#tasks = new TaskGroup(parts.tasks);
    parts.tasks.onStop(() => tasks.stop());
    tasks.onStop(() => this.#open.forEach((cluster) => this.#open.delete(cluster) && cluster.close()));
    tasks.after(START_WAIT_MS, () => this.#hasStarted || this.#conclude());
    tasks.run(async () => {
      for (const backoff = new Backoff(RETRY_MS, RETRY_MS_MAX);; await tasks.sleep(backoff.next())) {
        await this.#attempt();
      }
    });
  }

  /** Asks all endpoints. One match is enough, because another cluster may have reused some endpoint's address. */
  async #attempt(): Promise<void> {
    const { endpoints, member } = this.#parts;
    await Promise.all(endpoints.map(async (endpoint) => {
      const clusterId = await this.#ask(endpoint);
      if (clusterId === member.clusterId) {
        this.#tasks.stop();
        this.#allowStart();
      } else if (clusterId !== undefined) this.#foreign = { endpoint, clusterId };
    }));
    if (!this.#tasks.isStopped) this.#conclude();
  }

  /**
   * Asks an endpoint for its cluster ID, and returns undefined if there is no usable response. The request is
   * linearizable, so a leftover member without a quorum does not count as a cluster.
   */
  async #ask(endpoint: string): Promise<bigint | undefined> {
    let cluster: RunningCluster | undefined;
    try {
      this.#open.add(cluster = this.#parts.reach(endpoint));
      const { clusterId, members } = await cluster.members();
      // The endpoints may include this member's own, and a member that is alone proves nothing by responding to itself.
      return clusterId === this.#parts.member.clusterId && members.length === 1 ? undefined : clusterId;
    } catch (error) {
      if (error instanceof EtcdError || error instanceof CommandError) return undefined;
      throw error;
    } finally {
      if (cluster !== undefined && this.#open.delete(cluster)) cluster.close();
    }
  }

  #conclude(): void {
    const { log, member, endpoints, onFailure } = this.#parts;
    if (this.#foreign !== undefined) {
      this.#tasks.stop();
      const error = mismatch(member.clusterId, this.#foreign);
      // Only log the mismatch if the member already serves and has peers. Stopping it could cost them their quorum.
      if (this.#hasStarted && member.members.length > 1) log.error("--join names another cluster", { error });
      else onFailure(error);
    } else if (!this.#hasStarted) {
      this.#hasStarted = true;
      const level = member.members.length === 1 ? "warn" : "info";
      log[level](
        "cannot verify yet that the data directory belongs to the cluster at --join; retrying in the background",
        {
          "cluster-id": idText(member.clusterId),
          "join": endpoints,
        },
      );
      this.#allowStart();
    }
  }
}

function mismatch(ownId: bigint, { endpoint, clusterId }: Response): JoiningError {
  return new JoiningError(
    `the data directory belongs to cluster ${idText(ownId)}, but --join ${endpoint} is cluster ${idText(clusterId)}: ` +
      "to join that cluster, move the data directory (and --wal-dir) away and start again; to keep this data, remove --join",
  );
}
