/** Chooses the branches of a transaction, and finds whatever could fail in them, before anything is written. */
import { pause, type Resumable, type Steps } from "../../base/steps.ts";
import type { Handles } from "../../base/handles.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import type { DeleteRangeRequest, PutRequest, RequestOp, TxnRequest } from "../../transport/wire/mod.ts";
import type { Keyspace } from "../keyspace/mod.ts";
import { NO_ROW, type Store } from "../mvcc/mod.ts";
import { type ApplyError, StepBudget } from "./outcome.ts";
import { type Comparisons, evaluate, type Verdict } from "./txn_compare.ts";
import type { SingleOperation } from "./txn_search.ts";
import { DeletedRanges } from "./txn_writes.ts";

true satisfies Handles<TxnRequest, "compare" | "success" | "failure">;

/** A path lists the operations in the order of their execution. Each transaction's stand between its begin and end. */
export type PathItem = SingleOperation | { readonly kind: "begin"; readonly succeeded: boolean } | {
  readonly kind: "end";
};

const BEGIN_SUCCESS: PathItem = { kind: "begin", succeeded: true };
const BEGIN_FAILURE: PathItem = { kind: "begin", succeeded: false };
const END: PathItem = { kind: "end" };

/** A branch whose operations from `position` on follow a nested transaction. */
interface InterruptedBranch {
  readonly branch: readonly RequestOp[];
  readonly position: number;
}

export class PathChoice implements Resumable, Comparisons {
  readonly store: Store;
  readonly revision: number;
  readonly reservation: Reservation | undefined;
  readonly pace = new StepBudget();
  readonly path: PathItem[] = [];
  /** Why the transaction is not executed. It is an Error if a compared value could not be read. */
  failure: ApplyError | Error | undefined = undefined;

  readonly #lessor: Keyspace["lessor"];
  #txn: TxnRequest;
  /** Whether the comparisons of `#txn` have held so far. */
  #holds = true;
  /** The chosen branch of `#txn`, or undefined while its comparisons are evaluated. */
  #branch: readonly RequestOp[] | undefined = undefined;
  /** The next comparison, or the next operation of the branch. */
  #position = 0;
  #parents: InterruptedBranch[] | undefined = undefined;
  /** Deletions of the earlier operations. They are gathered, and sorted only when a put needs them. */
  #deletions: DeleteRangeRequest[] | undefined = undefined;
  #deleted: DeletedRanges | undefined = undefined;

  /** See `Comparisons` for `revision` and `reservation`. */
  constructor({ store, lessor }: Keyspace, txn: TxnRequest, revision: number, reservation: Reservation | undefined) {
    this.store = store;
    this.revision = revision;
    this.reservation = reservation;
    this.#lessor = lessor;
    this.#txn = txn;
  }

  advance(): Steps<void> | undefined {
    while (this.failure === undefined) {
      if (this.pace.countOperation()) return pause();
      const branch = this.#branch;
      if (branch === undefined) {
        const detour = this.#compareNext();
        if (detour !== undefined) return detour;
      } else if (this.#position < branch.length) this.#add(branch, branch[this.#position++]);
      else if (!this.#leaveTxn()) break;
    }
    return undefined;
  }

  /** Evaluates the next comparison, or chooses the branch if that is decided. */
  #compareNext(): Steps<void> | undefined {
    const txn = this.#txn;
    if (this.#holds && this.#position < txn.compare.length) {
      const holds = evaluate(this, txn.compare[this.#position++]);
      if (typeof holds !== "boolean") return this.#awaitVerdict(holds);
      this.#holds = holds;
      return undefined;
    }
    this.path.push(this.#holds ? BEGIN_SUCCESS : BEGIN_FAILURE);
    this.#branch = this.#holds ? txn.success : txn.failure;
    this.#position = 0;
    return undefined;
  }

  *#awaitVerdict(steps: Steps<Verdict>): Steps<void> {
    const verdict = yield* steps;
    if (typeof verdict === "boolean") this.#holds = verdict;
    else this.failure = verdict ?? (this.reservation?.isOver ? "response_too_large" : "compacted");
  }

  #add(branch: readonly RequestOp[], operation: RequestOp): void {
    if (operation.kind !== "txn") {
      this.path.push(operation);
      this.failure = this.#check(operation);
      return;
    }
    (this.#parents ??= []).push({ branch, position: this.#position });
    this.#txn = operation.txn;
    this.#holds = true;
    this.#branch = undefined;
    this.#position = 0;
  }

  /** Returns to the parent's branch. Returns false at the end of the outermost transaction. */
  #leaveTxn(): boolean {
    this.path.push(END);
    const parent = this.#parents?.pop();
    if (parent === undefined) return false;
    this.#branch = parent.branch;
    this.#position = parent.position;
    return true;
  }

  #check(operation: SingleOperation): ApplyError | undefined {
    switch (operation.kind) {
      case "put":
        return this.#checkPut(operation.put);
      case "range":
        return this.#checkRevision(operation.range.revision);
      case "delete":
        (this.#deletions ??= []).push(operation.delete);
        return undefined;
      case "none":
        return undefined;
    }
  }

  #checkRevision(asked: number): ApplyError | undefined {
    if (asked === 0) return undefined;
    if (asked > (this.revision || this.store.revision)) return "future_revision";
    return asked < this.store.compactRevision ? "compacted" : undefined;
  }

  #checkPut({ key, lease, ignoreValue, ignoreLease }: PutRequest): ApplyError | undefined {
    if (lease !== 0n && !this.#lessor.has(lease)) return "lease_not_found";
    if (!ignoreValue && !ignoreLease) return undefined;
    return this.store.getRow(key, 0) === NO_ROW || this.#isDeleted(key) ? "key_not_found" : undefined;
  }

  #isDeleted(key: Uint8Array): boolean {
    for (const deletion of this.#deletions ?? []) (this.#deleted ??= new DeletedRanges()).add(deletion);
    this.#deletions = undefined;
    return this.#deleted?.contains(key) ?? false;
  }
}
