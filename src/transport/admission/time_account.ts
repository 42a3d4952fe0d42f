import { RingBuffer } from "../../base/ring_buffer.ts";
import type { Job } from "../../base/steps.ts";

/** The CPU time (credit) that an account earns in each round of the round robin. */
export const QUANTUM_MS = 0.5;
/** The maximum unused CPU time (credit) that an account can accumulate. */
export const CREDIT_MS_MAX = 2;
/** The most that an account can owe. A garbage collection is charged to whichever account it interrupts. */
export const DEBT_MS_MAX = 16;
/** An account counts as competing for CPU time for this long after another account with the same parent was active. */
export const CONTENTION_MS = 100;

/**
 * A node in the tree that divides a thread's time: connections are the leaves, and their parents are clients. The tree
 * may have any depth. Each node shares its time among its children by deficit round robin (Shreedhar and Varghese,
 * 1995).
 *
 * Only the scheduler calls the methods, except for `moveTo`.
 */
export class TimeAccount {
  /** Undefined for a top-level account. */
  parent: TimeAccount | undefined;
  /** The CPU time that the account may still use. A negative value is debt. */
  creditMs = QUANTUM_MS;
  /** Estimated time for applying the writes that this account has in flight. */
  pendingMs = 0;
  /** The time since which the account's input has been held back because of its writes in flight. */
  heldSinceMs: number | undefined = undefined;
  /** The value of the parent's `#round` when this account last earned credit. */
  #creditedRound = Infinity;

  // The next fields are used by leaf accounts.
  readonly jobs = new RingBuffer<Job>();
  /**
   * The job that reads the connection's new input. It bypasses the queue `jobs`, so that a small request does not wait
   * for every long one on its connection.
   */
  #input: Job | undefined = undefined;
  #tookInput = false;

  // The next fields link a backlogged account into its parent's circular list.
  #owner: TimeAccount | undefined = undefined;
  #next: TimeAccount = this;
  #previous: TimeAccount = this;

  // The next fields are used by accounts that have children.
  #head: TimeAccount | undefined = undefined;
  #isHeadCredited = false;
  #backlogCount = 0;
  /** Advances by 1 for each full pass over the backlogged children, or for each iteration if no child is backlogged. */
  #round = 0;
  #iteration = -1;
  #lastActive: TimeAccount | undefined = undefined;
  #lastActiveMs = -Infinity;
  #contendedUntilMs = -Infinity;

  constructor(parent?: TimeAccount) {
    this.parent = parent;
  }

  /** Whether this account or one below it has queued work. */
  get isBacklogged(): boolean {
    return this.#head !== undefined || this.#input !== undefined || this.jobs.size > 0;
  }

  /** Moves a leaf, with its queued work, to another parent. */
  moveTo(parent: TimeAccount): void {
    let root = this.#owner;
    while (root !== undefined && root.#owner !== undefined) root = root.#owner;
    const { pendingMs } = this;
    this.#unlink();
    this.addPending(-pendingMs);
    this.parent = parent;
    this.#creditedRound = Infinity;
    this.addPending(pendingMs);
    if (root !== undefined) this.#link(root);
  }

  charge(ms: number): void {
    this.creditMs = Math.max(this.creditMs - ms, -DEBT_MS_MAX);
    this.parent?.charge(ms);
  }

  addPending(ms: number): void {
    this.pendingMs += ms;
    this.parent?.addPending(ms);
  }

  /** Whether several child accounts compete for CPU time: they have queued work, or were recently active. */
  isContended(nowMs: number): boolean {
    return this.#backlogCount > 1 || nowMs < this.#contendedUntilMs;
  }

  /**
   * Records that `child` wants time now, and returns its credit. A child without competition always has full credit.
   */
  activate(child: TimeAccount, nowMs: number, iteration: number): number {
    if (child !== this.#lastActive) this.#contendedUntilMs = this.#lastActiveMs + CONTENTION_MS;
    this.#lastActive = child;
    this.#lastActiveMs = nowMs;
    if (this.#head === undefined && this.#iteration !== iteration) this.#round++;
    this.#iteration = iteration;
    // A backlogged child earns credit only when it is visited. Otherwise its inline work could starve its queue.
    if (child.#owner === undefined) this.#credit(child);
    if (!this.isContended(nowMs)) child.creditMs = CREDIT_MS_MAX;
    return child.creditMs;
  }

  /** Advances the round robin, and returns the leaf account whose job runs next. This account must have queued work. */
  nextLeaf(): TimeAccount {
    for (let head = this.#head; head !== undefined; head = this.#head = head.#next) {
      if (!this.#isHeadCredited) {
        this.#round += 1 / this.#backlogCount;
        this.#credit(head);
      }
      this.#isHeadCredited = head.creditMs > 0;
      if (this.#isHeadCredited) return head.nextLeaf();
    }
    return this;
  }

  enqueue(job: Job, isNewInput: boolean, root: TimeAccount): void {
    if (isNewInput && this.#input === undefined) this.#input = job;
    else this.jobs.push(job);
    this.#link(root);
  }

  /** Takes the next job. New input and the other jobs alternate, so neither starves. */
  take(): Job {
    const input = this.#input;
    this.#tookInput = input !== undefined && (!this.#tookInput || this.jobs.size === 0);
    if (!this.#tookInput) return this.jobs.shift()!;
    this.#input = undefined;
    return input!;
  }

  /** Removes this account from its parent's round robin if it has no queued work. */
  retireIfIdle(): void {
    if (!this.isBacklogged) this.#unlink();
  }

  #credit(child: TimeAccount): void {
    const earnedMs = Math.max(0, this.#round - child.#creditedRound) * QUANTUM_MS;
    child.creditMs = Math.min(child.creditMs + earnedMs, child.#owner === undefined ? CREDIT_MS_MAX : QUANTUM_MS);
    child.#creditedRound = this.#round;
  }

  #link(root: TimeAccount): void {
    if (this.#owner !== undefined || this === root) return;
    const owner = this.#owner = this.parent ?? root;
    const head = owner.#head ??= this;
    this.#next = head;
    this.#previous = head.#previous;
    head.#previous = this.#previous.#next = this;
    owner.#backlogCount++;
    owner.#link(root);
  }

  #unlink(): void {
    const owner = this.#owner;
    if (owner === undefined) return;
    owner.#backlogCount--;
    if (owner.#head === this) {
      owner.#head = this.#next === this ? undefined : this.#next;
      owner.#isHeadCredited = false;
    }
    this.#previous.#next = this.#next;
    this.#next.#previous = this.#previous;
    this.#next = this.#previous = this;
    this.#owner = undefined;
    owner.retireIfIdle();
  }
}
