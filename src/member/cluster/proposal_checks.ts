import { type Job, jobOf, type Steps } from "../../base/steps.ts";
import { checkConfChange, checkProposal } from "../../state/apply/mod.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { type Entry, EntryType, type Message } from "../../cluster/raft/mod.ts";
import type { Core } from "../core/mod.ts";

/**
 * Forwarded proposals that cannot be validated in one step are queued. Once the queue holds this many bytes, further
 * proposals that would have to be queued are dropped.
 */
export const LONG_PROPOSALS_SIZE_MAX = 128 * 1024 * 1024;
/** Rejected proposals are logged at most once in this interval. */
const PROPOSAL_COMPLAINT_MS = 60_000;

export type ProposalChecksParts = Pick<Core, "clock" | "log" | "membership" | "runJob">;

/** Validates the proposals that peers forward. An entry that cannot be applied would crash every member. */
export class ProposalChecks {
  readonly #parts: ProposalChecksParts;
  /** When a rejected proposal was last logged, on the monotonic clock. */
  #complainedMs = -Infinity;
  /** Long checks run one at a time, since a decoded transaction takes many times its encoded size. */
  readonly #waiting: Job[] = [];
  #waitingSize = 0;

  constructor(parts: ProposalChecksParts) {
    this.#parts = parts;
  }

  /**
   * Calls back with the valid entries, nearly always at once. Only transactions of many operations take several turns.
   */
  check(message: Message, take: (sound: Message) => void): void {
    const takeSound = (entries: readonly Entry[]): void => {
      if (entries.length > 0) take(entries.length === message.entries.length ? message : { ...message, entries });
    };
    const steps = this.#steps(message);
    const { done, value: sound } = steps.next();
    if (done === true) return takeSound(sound);
    const size = message.entries.reduce((sum, { data }) => sum + data.length, 0);
    // Drop the message as if the network had lost it. Its client gets a timeout.
    if (this.#waitingSize >= LONG_PROPOSALS_SIZE_MAX) return;
    this.#waitingSize += size;
    const job = jobOf(steps, (sound) => {
      this.#waitingSize -= size;
      this.#waiting.shift();
      if (this.#waiting.length > 0) this.#parts.runJob(this.#waiting[0]);
      takeSound(sound);
    });
    if (this.#waiting.push(job) === 1) this.#parts.runJob(job);
  }

  *#steps({ from, entries }: Message): Steps<readonly Entry[]> {
    const sound: Entry[] = [];
    for (const entry of entries) {
      try {
        if (entry.type === EntryType.NORMAL) yield* checkProposal(this.#parts.membership, entry.data);
        else if (entry.type === EntryType.CONF_CHANGE) checkConfChange(entry.data);
        else throw new Error(`entries of type ${entry.type} are not proposed`);
        sound.push(entry);
      } catch (error) {
        this.#complain(from, error as Error);
      }
    }
    return sound;
  }

  #complain(from: bigint, error: Error): void {
    const { clock, log } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#complainedMs < PROPOSAL_COMPLAINT_MS) return;
    this.#complainedMs = nowMs;
    log.error(
      "rejected an invalid proposal: a program is impersonating a member, or " +
        "a member is of a version that this one does not know",
      { "from": idText(from), "error": error.message },
    );
  }
}
