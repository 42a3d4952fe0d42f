import { NO_MEMBER } from "../../cluster/raft/mod.ts";
import type { ReconfigurationSettle } from "./reconfiguration.ts";
import type { PeerClient } from "./peer_client.ts";
import { PROMOTION_TEXTS } from "./peer_texts.ts";
import type { Common } from "../common/mod.ts";

export interface PromotionParts extends Pick<Common, "tasks" | "memberId" | "timeoutMs" | "statistics"> {
  /** The leader as this member knows it. */
  readonly leader: () => bigint;
  /** Promotes the learner locally. Fails with "not_leader" unless this member is the leader. */
  readonly promote: (id: bigint, settle: ReconfigurationSettle) => void;
  /** Forwards the promotion to the leader. Returns undefined if it should be retried. */
  readonly ask: PeerClient["promote"];
}

/** A leader that gave no response is asked again after this. (etcd asks again at once.) */
const RETRY_MS = 50;

interface Promotion {
  readonly id: bigint;
  /** The caller's auth token, which the leader verifies too. */
  readonly token: string | undefined;
  readonly settle: ReconfigurationSettle;
  readonly untilMs: number;
}

/** Accepts a promotion on any member and forwards it to the leader, which alone knows whether a learner is ready. */
export class Promotions {
  readonly #parts: PromotionParts;

  constructor(parts: PromotionParts) {
    this.#parts = parts;
  }

  begin(id: bigint, token: string | undefined, settle: ReconfigurationSettle): void {
    const { tasks, timeoutMs } = this.#parts;
    this.#try({ id, token, settle, untilMs: tasks.monotonicMs() + timeoutMs });
  }

  #try(promotion: Promotion): void {
    const { id, settle } = promotion;
    this.#parts.promote(id, (members, error) => {
      if (error === "not_leader") return this.#forward(promotion);
      this.#count(error);
      settle(members, error);
    });
  }

  /** Counts the outcome on the leader. A failure is labeled with etcd's error text, if there is one. */
  #count(error: string | undefined): void {
    const { statistics } = this.#parts;
    if (error === undefined) {
      statistics.promotionCount++;
      return;
    }
    const reason = (PROMOTION_TEXTS as Readonly<Record<string, string>>)[error] ?? error;
    statistics.failedPromotions.set(reason, (statistics.failedPromotions.get(reason) ?? 0) + 1);
  }

  #forward(promotion: Promotion): void {
    const { tasks, memberId, leader, ask } = this.#parts;
    const { id, token, settle, untilMs } = promotion;
    const leftMs = untilMs - tasks.monotonicMs();
    const to = leader();
    if (tasks.isStopped) return settle(undefined, "stopped");
    if (leftMs <= 0) return settle(undefined, to === NO_MEMBER ? "no_leader" : "timeout");
    // Retry if there is no leader, or if this member was just elected and is not ready yet.
    if (to === NO_MEMBER || to === memberId) return this.#retry(promotion);
    ask(to, id, token, leftMs).then((response) => {
      if (response === undefined) this.#retry(promotion);
      else if (typeof response === "string") settle(undefined, response);
      else settle(response, undefined);
    });
  }

  #retry(promotion: Promotion): void {
    this.#parts.tasks.sleep(RETRY_MS).then(() => this.#try(promotion), () => promotion.settle(undefined, "stopped"));
  }
}
