import { type Job, jobOf, type Steps } from "../../base/steps.ts";
import { checkConfChange, checkProposal } from "../../state/apply/mod.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { type Entry, EntryType, type Message } from "../../cluster/raft/mod.ts";
import type { Core } from "../core/mod.ts";

/** Bytes of other members' proposals that wait to be checked in steps, beyond which further ones are lost. */
export const LONG_PROPOSALS_SIZE_MAX = 128 * 1024 * 1024;
/** Milliseconds for which a proposal that cannot be executed is refused without a line in the log, after one with. */
const PROPOSAL_COMPLAINT_MS = 60_000;

export type ProposalChecksParts = Pick<Core, "clock" | "log" | "membership" | "runJob">;

/** Looks at proposals that other members pass on. An entry that no member can apply would end all of them. */
export class ProposalChecks {
  readonly #parts: ProposalChecksParts;
  /** Monotonic milliseconds at which a proposal was last complained of. */
  #complainedMs = -Infinity;
  /** Checked one at a time, since a decoded transaction takes many times its bytes. */
  readonly #waiting: Job[] = [];
  #waitingSize = 0;

  constructor(parts: ProposalChecksParts) {
    this.#parts = parts;
  }

  /** Calls back if the message may be taken, nearly always at once. Only transactions of many operations take several turns. */
  check(message: Message, take: () => void): void {
    const steps = this.#steps(message);
    const { done, value: isSound } = steps.next();
    if (done === true) return isSound ? take() : undefined;
    const size = message.entries.reduce((sum, { data }) => sum + data.length, 0);
    // As if it had been lost on its way: its client gets a timeout.
    if (this.#waitingSize >= LONG_PROPOSALS_SIZE_MAX) return;
    this.#waitingSize += size;
    const job = jobOf(steps, (isSound) => {
      this.#waitingSize -= size;
      this.#waiting.shift();
      if (this.#waiting.length > 0) this.#parts.runJob(this.#waiting[0]);
      if (isSound) take();
    });
    if (this.#waiting.push(job) === 1) this.#parts.runJob(job);
  }

  *#steps({ from, entries }: Message): Steps<boolean> {
    try {
      for (let i = 0; i < entries.length; i++) yield* this.#checkEntry(entries[i]);
      return true;
    } catch (error) {
      const { clock, log } = this.#parts;
      const nowMs = clock.monotonicMs();
      if (nowMs - this.#complainedMs >= PROPOSAL_COMPLAINT_MS) {
        this.#complainedMs = nowMs;
        log.error(
          "rejected an invalid proposal: a program is impersonating a member, or " +
            "a member is of a version that this one does not know",
          { "from": idText(from), "error": (error as Error).message },
        );
      }
      return false;
    }
  }

  /** Throws why it cannot be executed. */
  *#checkEntry({ type, data }: Entry): Steps<void> {
    if (type === EntryType.NORMAL) yield* checkProposal(this.#parts.membership, data);
    else if (type === EntryType.CONF_CHANGE) checkConfChange(data);
    else throw new Error(`entries of type ${type} are not proposed`);
  }
}
