/**
 * Divides the time of one thread. An event-loop iteration runs three classes of work:
 *
 * 1. Consensus (ticks, peers, WAL, apply) runs from callbacks of its own and never waits here.
 * 2. Client work runs inline while its account has credit (unused CPU time). The rest is queued and gets one time slice
 *    per iteration, by deficit round robin over the accounts.
 * 3. Background work gets at least one step per iteration.
 *
 * Time is measured, not estimated: it is charged to the account that began running last, until another one begins or
 * the iteration ends. Each queued step has its own callback, so the promises that it settles are charged to it too.
 * Only applying a write is estimated (`beginWrite`), because it happens later, in the consensus class.
 */
import { RingBuffer } from "../../base/ring_buffer.ts";
import type { Job } from "../../base/steps.ts";
import type { Clock } from "../../io/clock.ts";
import { CREDIT_MS_MAX, QUANTUM_MS, TimeAccount } from "./time_account.ts";

/** Once clients have used this much time in one iteration, nothing more runs inline, even for accounts with credit. */
export const INLINE_MS_MAX = 10;
/**
 * Queued client work gets a time slice at least as long as the time since its previous slice, up to this limit.
 * Applying more writes makes iterations longer and queues more events, so with a fixed slice watchers would fall
 * further and further behind.
 */
export const SLICE_MS_MAX = 3;
/** The maximum number of queued steps in one event-loop iteration. */
export const STEPS_MAX = 128;
/**
 * Limits the writes in flight of an account that competes with others, by the estimated time to apply them. Every other
 * client's write has to wait behind them.
 */
export const PENDING_MS_MAX = 2;
/**
 * The longest time for which a client's input is left unread because it has too many writes in flight. Without a quorum
 * those writes do not complete, but the client's pings and reads must still be served.
 */
export const HOLD_MS_MAX = 50;
/**
 * `Scheduler.forEach` handles up to this many items synchronously, and schedules longer lists in steps. That is enough
 * for the open calls of most lost connections.
 */
const TASKS_AT_ONCE_MAX = 16;

export interface ClientJob extends Job {
  /** The job reads requests, so it waits while its account has too many writes in flight. */
  readonly isInput?: true;
}

/**
 * Lets async work for one client yield the thread. `wait` resolves in the client's next turn. `pace` does the same, but
 * returns undefined if the client may keep running.
 */
export interface Pacing {
  wait(): Promise<void>;
  pace(): Promise<void> | undefined;
}

const schedulers = new WeakMap<Clock, Scheduler>();

export class Scheduler {
  readonly #clock: Clock;
  readonly #root = new TimeAccount();
  readonly #background = new RingBuffer<Job>();
  #held: { readonly account: TimeAccount; readonly job: Job }[] = [];
  #isHoldTimerSet = false;
  #isApplyBehind = false;

  /** The account that ran last. */
  #current: TimeAccount | undefined = undefined;
  /** Whether elapsed time is being charged to `#current`. */
  #isCharging = false;
  /** When charging began. */
  #enteredMs = 0;
  /** When the running work must yield. */
  #deadlineMs = 0;
  /** Whether the account that ran last competes with another. Time slices are short then. */
  #isContended = false;

  // The next fields describe the current event-loop iteration.
  #iteration = 0;
  #chargedMs = 0;
  /** Deferred callbacks that have not run. The last one ends the iteration. */
  #callbackCount = 0;
  #stepCount = 0;
  #clientStartMs: number | undefined = undefined;
  #backgroundStartMs: number | undefined = undefined;
  /** When the last iteration ended, if it left client work queued. */
  #backlogSinceMs: number | undefined = undefined;

  /**
   * Returns the scheduler for `clock`, creating it on first use. Each thread or simulated process has one clock, and
   * thus one scheduler.
   */
  static of(clock: Clock): Scheduler {
    let scheduler = schedulers.get(clock);
    if (scheduler === undefined) schedulers.set(clock, scheduler = new Scheduler(clock));
    return scheduler;
  }

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns true if the account may work inline until `isTimeUp`, and starts charging it. Otherwise, submit a job. */
  tryRun(account: TimeAccount, nowMs: number = this.#clock.monotonicMs()): boolean {
    const isReentry = account === this.#current;
    if (isReentry && nowMs < this.#deadlineMs) return true;
    if (isReentry && this.#isCharging) return false;
    const creditMs = this.#activate(account, nowMs);
    if (creditMs <= 0 || this.#chargedMs >= INLINE_MS_MAX) return false;
    // Charging time needs a deferred callback that marks the end of the iteration. To save that cost, none is scheduled
    // for an account without competitors until its time slice is used up.
    if (this.#callbackCount === 0 && (this.#isContended || isReentry)) this.#defer(1);
    this.#enter(account, nowMs, creditMs);
    return true;
  }

  /** Like `tryRun`, for reading requests. It also returns false if the account has too many writes in flight. */
  tryRead(account: TimeAccount, nowMs?: number): boolean {
    return this.tryRun(account, nowMs) && !this.#hasTooManyWrites(account, this.#enteredMs);
  }

  /** Whether the running work has to yield. */
  isTimeUp(nowMs: number = this.#clock.monotonicMs()): boolean {
    return nowMs >= this.#deadlineMs;
  }

  /**
   * Runs steps of `job` later, for as long as it is "running". The jobs of one account begin in the order submitted and
   * take turns. Without an account it is background work.
   */
  submit(account: TimeAccount | undefined, job: ClientJob): void {
    if (account === undefined) this.#background.push(job);
    else account.enqueue(job, job.isInput === true, this.#root);
    if (this.#stepCount === 0 && this.#callbackCount <= STEPS_MAX) this.#defer(this.#callbackCount === 0 ? 2 : 1);
  }

  /** Runs `task` as a job of one step. */
  later(account: TimeAccount | undefined, task: () => void): void {
    this.submit(account, { step: () => (task(), "done") });
  }

  /** Resolves in the account's next turn: the way for an async function to yield. */
  wait(account: TimeAccount | undefined): Promise<void> {
    return new Promise((resolve) => this.later(account, resolve));
  }

  /** Returns undefined if the account may keep using the CPU, or else a promise that resolves in its next turn. */
  pace(account: TimeAccount | undefined): Promise<void> | undefined {
    return account !== undefined && this.tryRun(account) ? undefined : this.wait(account);
  }

  /** Runs `task` for each item in order: synchronously if there are few items, and otherwise one per step. */
  forEach<Item>(account: TimeAccount, items: readonly Item[], task: (item: Item) => void): void {
    if (items.length <= TASKS_AT_ONCE_MAX) return items.forEach(task);
    let next = 0;
    this.submit(account, { step: () => (task(items[next++]), next < items.length ? "running" : "done") });
  }

  /** Charges the estimated time for applying a write, and counts it as in flight until `endWrite`. */
  beginWrite(account: TimeAccount, estimatedMs: number): void {
    account.charge(estimatedMs);
    account.addPending(estimatedMs);
    if (account === this.#current && this.#hasTooManyWrites(account, this.#enteredMs)) this.#deadlineMs = -Infinity;
  }

  endWrite(account: TimeAccount, estimatedMs: number): void {
    account.addPending(-estimatedMs);
    this.#reviewHeld();
  }

  /**
   * Records whether committed entries are waiting to be applied. While they are, the scheduler holds back the queued
   * input of clients that have writes in flight.
   */
  setApplyBehind(isBehind: boolean): void {
    this.#isApplyBehind = isBehind;
    this.#reviewHeld();
  }

  /** Charges the running client for its CPU time up to `nowMs`, and stops charging it for what runs afterwards. */
  leave(nowMs: number): void {
    this.#chargeUntil(nowMs);
    this.#current = undefined;
    this.#isCharging = false;
  }

  #chargeUntil(nowMs: number): void {
    if (!this.#isCharging) return;
    this.#current!.charge(nowMs - this.#enteredMs);
    this.#chargedMs += nowMs - this.#enteredMs;
    this.#enteredMs = nowMs;
  }

  /** Records that `leaf` and its ancestors want CPU time, and returns the smallest CPU time credit among them. */
  #activate(leaf: TimeAccount, nowMs: number): number {
    // Charge the running account first, since it may share a parent with `leaf`, whose credit must be up to date.
    this.#chargeUntil(nowMs);
    let creditMs = CREDIT_MS_MAX;
    this.#isContended = false;
    for (let account: TimeAccount | undefined = leaf; account !== undefined; account = account.parent) {
      const parent = account.parent ?? this.#root;
      creditMs = Math.min(creditMs, parent.activate(account, nowMs, this.#iteration));
      this.#isContended ||= parent.isContended(nowMs);
    }
    return creditMs;
  }

  #enter(account: TimeAccount, nowMs: number, creditMs: number): void {
    this.#current = account;
    this.#isCharging = this.#callbackCount > 0;
    this.#enteredMs = nowMs;
    this.#deadlineMs = nowMs + creditMs;
  }

  #hasTooManyWrites(leaf: TimeAccount, nowMs: number): boolean {
    for (let account: TimeAccount | undefined = leaf; account !== undefined; account = account.parent) {
      if (account.pendingMs > PENDING_MS_MAX && (account.parent ?? this.#root).isContended(nowMs)) return true;
    }
    return false;
  }

  #mustHold(account: TimeAccount, nowMs: number): boolean {
    if (nowMs - (account.heldSinceMs ?? nowMs) >= HOLD_MS_MAX) return false;
    return this.#hasTooManyWrites(account, nowMs) || (this.#isApplyBehind && account.pendingMs > 0);
  }

  #hold(account: TimeAccount, job: Job, nowMs: number): void {
    account.heldSinceMs ??= nowMs;
    this.#held.push({ account, job });
  }

  /**
   * Makes sure that an end-of-iteration callback is scheduled, because that callback checks whether held-back input may
   * be read again.
   */
  #reviewHeld(): void {
    if (this.#held.length > 0 && this.#callbackCount === 0) this.#defer(1);
  }

  #releaseHeld(nowMs: number): void {
    this.#held = this.#held.filter(({ account, job }) => {
      if (this.#mustHold(account, nowMs)) return true;
      account.enqueue(job, false, this.#root);
      return false;
    });
    if (this.#held.length === 0 || this.#isHoldTimerSet) return;
    this.#isHoldTimerSet = true;
    this.#clock.after(this.#held[0].account.heldSinceMs! + HOLD_MS_MAX - nowMs, () => {
      this.#isHoldTimerSet = false;
      this.#reviewHeld();
    });
  }

  #defer(count: number): void {
    this.#callbackCount += count;
    for (let i = 0; i < count; i++) this.#clock.defer(this.#onCallback);
  }

  readonly #onCallback = (): void => {
    const nowMs = this.#clock.monotonicMs();
    this.leave(nowMs);
    if (--this.#callbackCount === 0) return this.#endIteration(nowMs);
    const hasBackground = this.#background.size > 0;
    const isBackgroundDue = hasBackground && this.#callbackCount === 1 && this.#backgroundStartMs === undefined;
    if (this.#root.isBacklogged && !isBackgroundDue && this.#isInSlice(this.#clientStartMs ??= nowMs, nowMs)) {
      this.#stepClient(nowMs);
    } else if (hasBackground && nowMs - (this.#backgroundStartMs ??= nowMs) < QUANTUM_MS) {
      this.#stepCount++;
      const job = this.#background.shift()!;
      if (job.step() === "running") this.#background.push(job);
    }
  };

  #isInSlice(startMs: number, nowMs: number): boolean {
    const earnedMs = Math.min(startMs - (this.#backlogSinceMs ?? startMs), SLICE_MS_MAX);
    return nowMs - startMs < Math.max(earnedMs, this.#isContended ? QUANTUM_MS : CREDIT_MS_MAX);
  }

  #stepClient(nowMs: number): void {
    this.#stepCount++;
    const account = this.#root.nextLeaf();
    const job: ClientJob = account.take();
    this.#enter(account, nowMs, this.#activate(account, nowMs));
    if (job.isInput && this.#mustHold(account, nowMs)) this.#hold(account, job, nowMs);
    else {
      if (job.isInput) account.heldSinceMs = undefined;
      if (job.step() === "running") account.enqueue(job, false, this.#root);
    }
    account.retireIfIdle();
  }

  /** The number of steps that fit into the next slice is unknown, so this schedules about twice as many as last ran. */
  #endIteration(nowMs: number): void {
    const callbackCount = Math.min(2 * this.#stepCount + 2, STEPS_MAX) + 1;
    this.#iteration++;
    this.#chargedMs = this.#stepCount = 0;
    this.#clientStartMs = this.#backgroundStartMs = undefined;
    if (this.#held.length > 0) this.#releaseHeld(nowMs);
    this.#backlogSinceMs = this.#root.isBacklogged ? nowMs : undefined;
    if (this.#root.isBacklogged || this.#background.size > 0) this.#defer(callbackCount);
  }
}
