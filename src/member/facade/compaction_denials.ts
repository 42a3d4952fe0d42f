import { equalBytes } from "../../base/bytes.ts";
import { type Condition, condition } from "../../base/conditions/condition.ts";
import { includes, unite } from "../../base/key_spans.ts";
import { shellWord } from "../../base/text/key_text.ts";
import type { Clock } from "../../io/clock.ts";
import type { RequestOp, TxnRequest } from "../../transport/wire/mod.ts";
import { type Caller, type MemberOptions, permittedSpans, type Replica } from "../common/mod.ts";
import { COMPACTOR_KEY } from "../space/mod.ts";

/** A denial is reported for three of the intervals at which kube-apiserver compacts. */
const REPORTED_MS = 15 * 60_000;

interface CompactionDenialsParts {
  readonly clock: Clock;
  readonly replica: Replica;
  readonly options: Pick<MemberOptions, "quotaAutoCompaction" | "compactionRetention">;
}

/**
 * Remembers the last user that was denied a compaction. If that is the client which should compact, as kube-apiserver
 * is, the history grows until it fills the quota, and only that client's log would say why.
 */
export class CompactionDenials {
  readonly #parts: CompactionDenialsParts;
  #last: { readonly user: string; readonly atMs: number; readonly compactRevision: number } | undefined = undefined;

  constructor(parts: CompactionDenialsParts) {
    this.#parts = parts;
  }

  /** Empty if this member compacts by itself, or if anything else has compacted since the denial. */
  get conditions(): Condition[] {
    const { clock, replica, options } = this.#parts;
    if (this.#last === undefined || options.quotaAutoCompaction || options.compactionRetention) return [];
    const { user, atMs, compactRevision } = this.#last;
    const isOver = clock.monotonicMs() - atMs > REPORTED_MS ||
      replica.keyspace.store.compactRevision !== compactRevision;
    return isOver ? [] : [condition("COMPACTION_DENIED", { user, userWord: shellWord(user) })];
  }

  /**
   * Notes a transaction of Kubernetes' compactor that its user may not make. The compactor then never calls Compact.
   */
  noteTxn(caller: Caller, { success }: TxnRequest): void {
    if (!success.some(putsCompactorKey)) return;
    const isPermitted = (kind: "read" | "write"): boolean => {
      const spans = permittedSpans(this.#parts.replica.keyspace.auth, caller, kind);
      return typeof spans !== "string" && includes(unite(spans), COMPACTOR_KEY);
    };
    if (!isPermitted("read") || !isPermitted("write")) this.note(caller);
  }

  /** Ignores a caller that is not a user of the cluster, since anyone could then raise the warning. */
  note(caller: Caller): void {
    const { clock, replica: { keyspace: { auth, store } } } = this.#parts;
    const requester = caller.identify();
    if (typeof requester === "string" || auth.user(requester.username) === undefined) return;
    this.#last = { user: requester.username, atMs: clock.monotonicMs(), compactRevision: store.compactRevision };
  }
}

function putsCompactorKey(operation: RequestOp): boolean {
  return operation.kind === "put" && equalBytes(operation.put.key, COMPACTOR_KEY);
}
