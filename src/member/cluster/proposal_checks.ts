import { RingBuffer } from "../../base/ring_buffer.ts";
import type { JobState, Steps } from "../../base/steps.ts";
import { checkConfChange, checkProposal } from "../../state/apply/mod.ts";
import { idText } from "../../cluster/membership/mod.ts";
import { type Entry, EntryType, type Message } from "../../cluster/raft/mod.ts";
import type { Common } from "../common/mod.ts";

/**
 * Forwarded proposals that cannot be validated in one step are queued. Once the queue holds this many bytes, further
 * proposals that would have to be queued are dropped.
 */
export const LONG_PROPOSALS_SIZE_MAX = 128 * 1024 * 1024;
/** The most waiting messages that one step of the background job checks. */
const CHECKS_PER_STEP = 16;
/** Rejected proposals are logged at most once in this interval. */
const PROPOSAL_COMPLAINT_MS = 60_000;

export type ProposalChecksParts = Pick<Common, "clock" | "log" | "membership" | "runJob">;

interface Check {
  readonly message: Message;
  readonly take: (sound: Message) => void;
  readonly steps: Steps<readonly Entry[]>;
}

/** Validates the proposals that peers forward. An entry that cannot be applied would crash every member. */
export class ProposalChecks {
  readonly #parts: ProposalChecksParts;
  /** When a rejected proposal was last logged, on the monotonic clock. */
  #complainedMs = -Infinity;
  /**
   * The checks that are not finished, in order of arrival. They run one at a time, since a decoded transaction takes
   * many times its encoded size.
   */
  readonly #waiting = new RingBuffer<Check>();
  #waitingSize = 0;
  /** The last waiting check of each sender that has one. */
  readonly #lastOf = new Map<bigint, Check>();

  constructor(parts: ProposalChecksParts) {
    this.#parts = parts;
  }

  /**
   * Calls back with the valid entries, nearly always at once. Only transactions of many operations take several turns.
   * The later messages of their sender wait behind them, so that its writes keep their order.
   */
  check(message: Message, take: (sound: Message) => void): void {
    const check = { message, take, steps: this.#steps(message) };
    if (!this.#lastOf.has(message.from) && stepOf(check)) return;
    // Drop the message as if the network had lost it.
    if (this.#waitingSize >= LONG_PROPOSALS_SIZE_MAX) return;
    this.#waitingSize += sizeOf(message);
    this.#lastOf.set(message.from, check);
    this.#waiting.push(check);
    if (this.#waiting.size === 1) this.#parts.runJob({ step: () => this.#step() });
  }

  #step(): JobState {
    // A sender's short checks must finish faster than they arrive, or its queue would never become empty again.
    for (let count = 0; count < CHECKS_PER_STEP && this.#waiting.size > 0; count++) {
      const check = this.#waiting.peek()!;
      const { message } = check;
      if (!stepOf(check)) break;
      this.#waiting.shift();
      this.#waitingSize -= sizeOf(message);
      if (this.#lastOf.get(message.from) === check) this.#lastOf.delete(message.from);
    }
    return this.#waiting.size > 0 ? "running" : "done";
  }

  *#steps({ from, entries }: Message): Steps<readonly Entry[]> {
    const sound: Entry[] = [];
    for (const entry of entries) {
      try {
        const steps = this.#checkEntry(entry);
        if (steps !== undefined) yield* steps;
        sound.push(entry);
      } catch (error) {
        this.#complain(from, error as Error);
      }
    }
    return sound;
  }

  #checkEntry(entry: Entry): Steps<void> | undefined {
    const { type, data } = entry;
    if (type === EntryType.NORMAL) return checkProposal(this.#parts.membership, entry);
    if (type !== EntryType.CONF_CHANGE) throw new Error(`entries of type ${type} are not proposed`);
    checkConfChange(data);
    return undefined;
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

/** Runs one step of a check. If that finishes it, passes on its valid entries and returns true. */
function stepOf({ message, take, steps }: Check): boolean {
  const { done, value: entries } = steps.next();
  if (done !== true) return false;
  if (entries.length > 0) take(entries.length === message.entries.length ? message : { ...message, entries });
  return true;
}

function sizeOf({ entries }: Message): number {
  return entries.reduce((sum, { data }) => sum + data.length, 0);
}
