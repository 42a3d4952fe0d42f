import { pause, type Resumable, resume, type Steps } from "../../base/steps.ts";
import type { Compare, RequestOp, TxnRequest } from "../../transport/wire/mod.ts";
import { StepBudget } from "./outcome.ts";

/** An operation of a transaction that is not itself a transaction. */
export type SingleOperation = Exclude<RequestOp, { readonly kind: "txn" }>;

/** A transaction that is being searched. */
interface Level {
  readonly txn: TxnRequest;
  readonly parent: Level | undefined;
  /** The sum of the longest list of this transaction and of each one around it. */
  readonly count: number;
  /** The next element of its three lists. */
  position: number;
}

/**
 * Searches the comparisons and both branches of a transaction, and of those nested in it, in etcd's order. It stops at
 * the first finding.
 */
export abstract class TxnSearch<Finding extends string> implements Resumable {
  protected readonly pace = new StepBudget();
  #finding: Finding | undefined = undefined;
  #level: Level | undefined = undefined;

  /** `count` is that of a `Level`, which etcd compares with its limit on operations. */
  protected abstract inTxn(count: number): Finding | undefined;
  protected abstract inComparison(comparison: Compare): Finding | undefined;
  protected abstract inOperation(operation: SingleOperation): Finding | undefined;
  /** Gives the result of a search that has found nothing so far. */
  protected abstract conclude(txn: TxnRequest): undefined | Steps<Finding | undefined>;

  /** Returns the result at once, or steps for a long search. */
  search(txn: TxnRequest): Finding | undefined | Steps<Finding | undefined> {
    this.#enter(txn);
    const detour = this.advance();
    return detour === undefined ? this.#finding ?? this.conclude(txn) : this.#searchAfter(detour, txn);
  }

  advance(): Steps<void> | undefined {
    for (let level = this.#level; level !== undefined && this.#finding === undefined; level = this.#level) {
      if (this.pace.countOperation()) return pause();
      const { compare, success, failure } = level.txn;
      let at = level.position++;
      if (at < compare.length) this.#finding = this.inComparison(compare[at]);
      else if ((at -= compare.length) < success.length) this.#visit(success[at]);
      else if ((at -= success.length) < failure.length) this.#visit(failure[at]);
      else this.#level = level.parent;
    }
    return undefined;
  }

  *#searchAfter(detour: Steps<void>, txn: TxnRequest): Steps<Finding | undefined> {
    yield* resume(this, detour);
    if (this.#finding !== undefined) return this.#finding;
    const conclusion = this.conclude(txn);
    return conclusion && (yield* conclusion);
  }

  #visit(operation: RequestOp): void {
    if (operation.kind === "txn") this.#enter(operation.txn);
    else this.#finding = this.inOperation(operation);
  }

  #enter(txn: TxnRequest): void {
    const parent = this.#level;
    const count = (parent?.count ?? 0) + Math.max(txn.compare.length, txn.success.length, txn.failure.length);
    this.#level = { txn, parent, count, position: 0 };
    this.#finding = this.inTxn(count);
  }
}
