import { NO_MEMBER } from "../../cluster/raft/mod.ts";
import type { ReconfigurationSettle } from "./reconfiguration.ts";
import type { PromotionResponse } from "./peer_client.ts";
import { PROMOTION_TEXTS } from "./peer_texts.ts";
import type { Core } from "../core/mod.ts";

export interface PromotionParts extends Pick<Core, "tasks" | "memberId" | "timeoutMs" | "statistics"> {
  /** The leader as this member knows it. */
  readonly leader: () => bigint;
  /** Promotes as the leader: "not_leader" where this member is none. */
  readonly promote: (id: bigint, settle: ReconfigurationSettle) => void;
  /** Asks another member, as the leader, to do it; undefined: no response, or none that is final. */
  readonly ask: (
    to: bigint,
    id: bigint,
    token: string | undefined,
    timeoutMs: number,
  ) => Promise<PromotionResponse | undefined>;
}

/** A leader that gave no response is asked again after this. (etcd asks again at once.) */
const RETRY_MS = 50;

interface Promotion {
  readonly id: bigint;
  /** What its user has shown: the leader wants to see it, too. */
  readonly token: string | undefined;
  readonly settle: ReconfigurationSettle;
  readonly untilMs: number;
}

/** Promotions through any member: only the leader knows whether a learner is ready, so that it is asked. */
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

  /** As the leader, which decided: under etcd's texts, where there is one. */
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
    // One that has just come to lead here will know in a moment.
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
