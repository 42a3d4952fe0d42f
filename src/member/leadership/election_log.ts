/** Logs changes of role and leader in the words of etcd's raft, because operators and alerts search for them. */
import type { Logger } from "../../io/log.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { NO_MEMBER, type SoftState } from "../../cluster/raft/mod.ts";

export class ElectionLog {
  readonly #log: Logger;
  readonly #own: string;
  #last: SoftState = { leader: NO_MEMBER, role: "follower" };

  constructor(log: Logger, memberId: bigint) {
    this.#log = log.named("raft");
    this.#own = idText(memberId);
  }

  onSoftState(state: SoftState, term: number): void {
    const { leader: before, role } = this.#last;
    this.#last = state;
    if (state.role !== role) this.#log.info(`${this.#own} became ${state.role} at term ${term}`);
    if (state.leader === before) return;
    const change = state.leader === NO_MEMBER
      ? `lost leader ${idText(before)}`
      : before === NO_MEMBER
      ? `elected leader ${idText(state.leader)}`
      : `changed leader from ${idText(before)} to ${idText(state.leader)}`;
    this.#log.info(`raft.node: ${this.#own} ${change} at term ${term}`);
  }
}
