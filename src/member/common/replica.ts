import { assert } from "../../base/assert.ts";
import type { Keyspace } from "../../state/keyspace/mod.ts";
import type { Membership } from "../../cluster/membership/mod.ts";
import { WriteGivenUp } from "../../io/disk.ts";
import { StateReplaced } from "../../replication/mod.ts";

/** A position in the log. */
export interface AppliedEntry {
  readonly index: number;
  readonly term: number;
}

export interface ReplicaParts {
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  /** The last entry applied to the keyspace and the membership. */
  readonly applied: AppliedEntry;
}

/**
 * - "whole": the state is the one after `applied`.
 * - "applying": the next entry is being applied, in steps.
 * - "broken": an entry could not be applied, because it needs a value that is lost. Until another state is installed,
 *   only membership changes are applied. So the member keeps voting and its log leaves memory, but the keyspace is
 *   older than `applied`, and must be neither served nor saved.
 * - "installing": a snapshot from the leader is about to take the place of the state.
 */
export type ReplicaPhase = "whole" | "applying" | "broken" | "installing";

/** A caller that waits to copy part of the state. */
interface Capture {
  readonly take: () => void;
  readonly giveUp: (reason: WriteGivenUp) => void;
}

/**
 * The one owner of the replicated state, and the only place that knows whether the state is being changed or replaced.
 * Revisions of keys can be read in every phase, at `headRevision`. Leases, alarms, users and members have no revisions,
 * and can be read only while the state is whole.
 */
export class Replica {
  readonly keyspace: Keyspace;
  readonly membership: Membership;
  #appliedIndex: number;
  #appliedTerm: number;
  #phase: ReplicaPhase = "whole";
  #waiting: (() => void)[] = [];
  #captures: Capture[] = [];
  /** Set while a snapshot is being installed. */
  #installation: (PromiseWithResolvers<void> & { readonly replacesBroken: boolean }) | undefined;

  constructor({ keyspace, membership, applied }: ReplicaParts) {
    this.keyspace = keyspace;
    this.membership = membership;
    this.#appliedIndex = applied.index;
    this.#appliedTerm = applied.term;
  }

  get phase(): ReplicaPhase {
    return this.#phase;
  }

  get isInstalling(): boolean {
    return this.#phase === "installing";
  }

  /** True in the phase "broken", and while a snapshot that replaces a broken state is being installed. */
  get isBroken(): boolean {
    return this.#phase === "broken" || this.#installation?.replacesBroken === true;
  }

  /** The last fully applied entry. In the phase "applying", the state also holds part of the next entry. */
  get applied(): AppliedEntry {
    return { index: this.#appliedIndex, term: this.#appliedTerm };
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /**
   * The revision that a read must request to see the newest complete state. It is 0, meaning the latest, while the
   * phase is "whole". Otherwise it is the store's last complete revision, which hides a half-applied entry.
   */
  get headRevision(): number {
    return this.#phase === "whole" ? 0 : this.keyspace.store.revision;
  }

  /** Calls back when the state is whole: at once, after the entry at hand, or once the snapshot is installed. */
  whenWhole(callback: () => void): void {
    if (this.#phase === "whole") callback();
    else this.#waiting.push(callback);
  }

  /**
   * Runs `take` on the whole state, at once or after the current entry. Rejects if a snapshot install begins first,
   * because the install may have to wait for the caller. It also rejects if the state is broken.
   */
  capture<T>(take: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#phase === "installing") reject(new StateReplaced());
      else if (this.#phase === "broken") reject(new StateBroken());
      else if (this.#phase === "whole") resolve(take());
      else this.#captures.push({ take: () => resolve(take()), giveUp: reject });
    });
  }

  /** Tells callers that wait for a copy of the state that they will not get it. */
  dropCaptures(reason: WriteGivenUp): void {
    const captures = this.#captures;
    this.#captures = [];
    for (const { giveUp } of captures) giveUp(reason);
  }

  /** Resolves when no snapshot is being installed any more; rejects if that was given up. */
  get whenInstalled(): Promise<void> {
    return this.#installation?.promise ?? Promise.resolve();
  }

  /** Marks the start of an entry that is applied in several steps. */
  beginSteps(): void {
    assert(this.#phase === "whole", "entries are applied one after the other");
    this.#phase = "applying";
  }

  /** Records that an entry has been applied, in one step or in several. */
  advance({ index, term }: AppliedEntry): void {
    assert(this.#phase !== "installing", "nothing is applied to a state that is about to be replaced");
    assert(index === this.#appliedIndex + 1, "every entry is applied once, in order");
    this.#appliedIndex = index;
    this.#appliedTerm = term;
  }

  /** Marks the state as broken, because the entry that is being applied in steps cannot be completed. */
  failSteps(): void {
    assert(this.#phase === "applying", "an entry was being applied in steps");
    this.#phase = "broken";
    this.dropCaptures(new StateBroken());
  }

  /** Resumes the callers that wait for a whole state. Call it after the entry's result has been delivered. */
  endSteps(): void {
    assert(this.#phase === "applying", "an entry was being applied in steps");
    this.#becomeWhole();
  }

  /**
   * Marks the state as about to be replaced by the leader's snapshot. A half-applied entry is never finished. This
   * cannot be undone: either `install` follows, or the process ends.
   */
  beginInstalling(): void {
    assert(this.#phase !== "installing", "snapshots are installed one after the other");
    this.#installation = { ...Promise.withResolvers(), replacesBroken: this.isBroken };
    this.#phase = "installing";
    // The promise may reject while nothing awaits it.
    this.#installation.promise.catch(() => {});
    this.dropCaptures(new StateReplaced());
  }

  /** Replaces the state by the snapshot at `applied`. The given keyspace and membership must not be used afterwards. */
  install({ keyspace, membership, applied }: ReplicaParts): void {
    assert(this.#phase === "installing", "only a snapshot replaces the state");
    assert(applied.index >= this.#appliedIndex, "the state never goes back");
    this.membership.restore(membership.records());
    this.keyspace.replaceBy(keyspace);
    this.#appliedIndex = applied.index;
    this.#appliedTerm = applied.term;
    this.#installation!.resolve();
    this.#installation = undefined;
    this.#becomeWhole();
  }

  /** Rejects the waiting captures and `whenInstalled` when the member stops. Half-done work is not completed. */
  stop(): void {
    const reason = new WriteGivenUp("the member is being stopped");
    this.dropCaptures(reason);
    this.#installation?.reject(reason);
  }

  #becomeWhole(): void {
    this.#phase = "whole";
    const reads = this.#waiting;
    const captures = this.#captures;
    this.#waiting = [];
    this.#captures = [];
    for (const { take } of captures) take();
    for (const callback of reads) callback();
  }
}

/** The error for work that is given up because the member could not apply an entry that needs a lost value. */
export class StateBroken extends WriteGivenUp {
  constructor() {
    super("this member has lost a value that an entry needs, and waits for its repair");
  }
}
