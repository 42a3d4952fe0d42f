import { JOIN_RETRY_MS } from "./limits.ts";
import { EtcdError } from "../../client/mod.ts";
import type { TaskGroup } from "../../io/tasks.ts";
import type { Logger } from "../../io/log.ts";
import type { ClusterMember } from "../../cluster/membership/mod.ts";
import { CommandError } from "../../terminal/command_line/mod.ts";
import type { RunningCluster } from "./cluster.ts";

export interface PromotionParts {
  readonly tasks: TaskGroup;
  readonly log: Logger;
  /** Opens a client for these URLs, or for those of `--join` if undefined. Throws a CommandError. */
  readonly reach: (endpoints: readonly string[] | undefined) => RunningCluster;
  readonly member: {
    readonly id: bigint;
    readonly isLearner: boolean;
    readonly members: readonly ClusterMember[];
    readonly raftStatus: { readonly leader: bigint };
  };
}

/** The leader returns this error until the learner has caught up, which only the leader can tell. */
const NOT_READY = "CAN_ONLY_PROMOTE_A_LEARNER_MEMBER_WHICH_IS_IN_SYNC_WITH_LEADER";

/**
 * Requests this learner's promotion until it is a voter, by this request or any other.
 *
 * The request goes to the leader directly, because other members can forward a token, but not a client certificate.
 * After a failure, attempts alternate between the leader's client URLs and the `--join` endpoints.
 */
export class Promotion {
  readonly #parts: PromotionParts;
  #cluster: RunningCluster | undefined;
  #asksLeader = true;
  #said = "";

  constructor(parts: PromotionParts) {
    this.#parts = parts;
    parts.tasks.onStop(() => this.#cluster?.close());
    parts.tasks.run(() => this.#run());
  }

  async #run(): Promise<void> {
    const { tasks, log, member } = this.#parts;
    for (; member.isLearner; await tasks.sleep(JOIN_RETRY_MS)) {
      try {
        this.#cluster ??= this.#reach();
        await this.#cluster.promote(member.id);
      } catch (error) {
        if (tasks.isStopped || (!(error instanceof EtcdError) && !(error instanceof CommandError))) throw error;
        if (!(error instanceof EtcdError) || error.reason !== NOT_READY) await this.#switchEndpoints(error);
      }
    }
    log.info("this member has a vote");
    this.#cluster?.close();
    this.#cluster = undefined;
  }

  #reach(): RunningCluster {
    const { reach, member: { members, raftStatus } } = this.#parts;
    const leader = members.find(({ id }) => id === raftStatus.leader);
    return reach(
      this.#asksLeader && leader !== undefined && leader.clientUrls.length > 0 ? leader.clientUrls : undefined,
    );
  }

  /** Switches between the leader's URLs and the `--join` endpoints. Logs the reason once both have failed. */
  async #switchEndpoints(error: EtcdError | CommandError): Promise<void> {
    const reason = error instanceof EtcdError && this.#cluster !== undefined
      ? await this.#cluster.explain(error)
      : error.message;
    if (!this.#asksLeader && reason !== this.#said) {
      this.#parts.log.warn("this member is still a learner; retrying its promotion", { reason });
      this.#said = reason;
    }
    this.#cluster?.close();
    this.#cluster = undefined;
    this.#asksLeader = !this.#asksLeader;
  }
}
