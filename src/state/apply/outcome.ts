import { runThrough, type Steps } from "../../base/steps.ts";
import type { AuthError } from "../auth/mod.ts";
import { JOB_STEP_BUDGET } from "../../base/limits.ts";
import { TXN_STEP_OPERATIONS } from "./limits.ts";
import type { CompactionJob, DeferredCopy } from "../mvcc/mod.ts";
import type { Part } from "../../transport/wire/mod.ts";

/** A part of a response's body. A DeferredCopy has to complete before the response is sent. */
export type BodyPart = Part | DeferredCopy;

/** Why an entry had no effect. Every member reaches the same outcome. */
export type ApplyError =
  | "key_not_found"
  | "lease_not_found"
  | "lease_exists"
  | "lease_ttl_too_large"
  | "compacted"
  | "future_revision"
  | "no_space"
  | "corrupt"
  /** The entry is malformed or invalid. Clients' requests are validated earlier, and never cause this error. */
  | "invalid_request"
  /** The member has no memory to spare for the response. The request's writes are still executed. */
  | "response_too_large"
  /** A value for the response could not be read from this member's disk. Writes are executed all the same. */
  | "unreadable"
  | AuthError;

/** The outcome of one entry. */
export interface Outcome {
  readonly error: ApplyError | undefined;
  /** The response header's revision. */
  readonly revision: number;
  /** The response after its header, in wire form; empty when no caller waits for it. */
  readonly body: readonly BodyPart[];
  /** The entry wrote the history rows [firstRow, endRow), which are published to watchers. */
  readonly firstRow: number;
  readonly endRow: number;
  /** A compaction that was scheduled and still has to be executed. */
  readonly compaction: CompactionJob | undefined;
}

/**
 * The outcome of a write that exceeds the quota. The write is already in the log, so every member executes it, also
 * those with less space; its client is told that there was no space. The alarm then refuses the next writes. This is
 * etcd's rule.
 */
export function withoutSpace(outcome: Outcome): Outcome {
  return { ...outcome, error: "no_space" };
}

/** Runs an entry's steps to the end without yielding. Use it only when no other work waits, as in a WAL replay. */
export function finished(result: Outcome | Steps<Outcome>): Outcome {
  return "next" in result ? runThrough(result) : result;
}

/** Decides when a loop over a transaction's operations should yield to other work. */
export class StepBudget {
  #count = 0;
  #spent = 0;

  /**
   * Adds work, in the units of JOB_STEP_BUDGET. If only operations were counted, hundreds of large ones could run for
   * seconds without yielding.
   */
  spend(units: number): void {
    this.#spent += units;
  }

  /**
   * Counts one operation, and returns true if the step's budget is used up. The caller then yields, and the count
   * starts again.
   */
  countOperation(): boolean {
    if (++this.#count < TXN_STEP_OPERATIONS && this.#spent < JOB_STEP_BUDGET) return false;
    this.#count = this.#spent = 0;
    return true;
  }
}

const NO_PARTS: readonly BodyPart[] = [];

export function failed(error: ApplyError): Outcome {
  return { error, revision: 0, body: NO_PARTS, firstRow: 0, endRow: 0, compaction: undefined };
}

export function succeeded(revision: number, body: readonly BodyPart[] = NO_PARTS): Outcome {
  return { error: undefined, revision, body, firstRow: 0, endRow: 0, compaction: undefined };
}
