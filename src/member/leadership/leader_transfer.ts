import { formatDuration } from "../../base/text/duration.ts";
import { idText } from "../../cluster/membership/mod.ts";
import type { Common } from "../common/mod.ts";

export interface LeaderTransferParts extends Pick<Common, "tasks" | "log" | "membership" | "memberId" | "timeoutMs"> {
  /** The leader as this member knows it. */
  readonly leader: () => bigint;
  /** Asks Raft to transfer leadership, which may fail silently. */
  readonly transfer: (target: bigint) => void;
  /** The interval between checks of whether the transfer has finished. */
  readonly tickMs: number;
}

export type TransferError = "not_leader" | "bad_leader_transferee" | "leader_transfer_timeout";
export type TransferSettle = (error: TransferError | undefined) => void;

/** Hands the leadership to another member on request. */
export class LeaderTransfer {
  readonly #parts: LeaderTransferParts;

  constructor(parts: LeaderTransferParts) {
    this.#parts = parts;
  }

  /** Starts a transfer. Settles as soon as the target is the leader, or with an error after `timeoutMs`. */
  begin(target: bigint, settle: TransferSettle): void {
    const { tasks, log, membership, memberId, leader, transfer } = this.#parts;
    if (leader() !== memberId) return settle("not_leader");
    const member = membership.get(target);
    if (member === undefined || member.isLearner) return settle("bad_leader_transferee");
    log.info("leadership transfer starting", {
      "local-member-id": idText(memberId),
      "current-leader-member-id": idText(memberId),
      "transferee-member-id": idText(target),
    });
    const startMs = tasks.monotonicMs();
    transfer(target);
    void this.#waitFor(target, startMs, (error) => {
      if (error === undefined) {
        log.info("leadership transfer finished", {
          "local-member-id": idText(memberId),
          "old-leader-member-id": idText(memberId),
          "new-leader-member-id": idText(target),
          took: formatDuration(tasks.monotonicMs() - startMs),
        });
      }
      settle(error);
    });
  }

  async #waitFor(target: bigint, startMs: number, settle: TransferSettle): Promise<void> {
    const { tasks, leader, tickMs, timeoutMs } = this.#parts;
    while (leader() !== target) {
      if (tasks.isStopped || tasks.monotonicMs() - startMs >= timeoutMs) return settle("leader_transfer_timeout");
      await tasks.sleep(tickMs).catch(() => {});
    }
    settle(undefined);
  }
}
