import { EMPTY_BYTES, equalBytes } from "../../base/bytes.ts";
import { COMPACTOR_KEY } from "../../base/reserved_keys.ts";
import { type Condition, condition } from "../../base/conditions/condition.ts";
import { includes, unite } from "../../base/key_spans.ts";
import { shellWord } from "../../base/text/key_text.ts";
import type { Clock } from "../../io/clock.ts";
import type { Requester } from "../../state/auth/mod.ts";
import { NO_ROW } from "../../state/mvcc/mod.ts";
import type { RequestOp, TxnRequest } from "../../transport/wire/mod.ts";
import { type Caller, type MemberOptions, permittedSpans, type Replica } from "../common/mod.ts";

/** A denial is reported for three of the intervals at which kube-apiserver compacts. */
const REPORTED_MS = 15 * 60_000;

interface CompactionDenialsParts {
  readonly clock: Clock;
  readonly replica: Replica;
  readonly options: Pick<MemberOptions, "quotaAutoCompaction" | "compactionRetention">;
}

interface Denial {
  readonly requester: Requester;
  readonly atMs: number;
  readonly compactRevision: number;
}

/**
 * Remembers the last user that was denied a compaction. If that is the client which should compact, as kube-apiserver
 * is, the history grows until it fills the quota, and only that client's log would say why.
 */
export class CompactionDenials {
  readonly #parts: CompactionDenialsParts;
  /** The last denial to a user of the compactor's key is kept apart, so that another user's attempt cannot hide it. */
  readonly #last: { compactor?: Denial; other?: Denial } = {};

  constructor(parts: CompactionDenialsParts) {
    this.#parts = parts;
  }

  /** Empty if this member compacts by itself. Only a user of the compactor's key is offered the compactor's role. */
  get conditions(): Condition[] {
    const { options } = this.#parts;
    if (options.quotaAutoCompaction || options.compactionRetention) return [];
    const { compactor, other } = this.#last;
    const denial = [compactor, other].find((one) => one !== undefined && this.#stands(one));
    if (denial === undefined) return [];
    const user = denial.requester.username;
    return [
      condition("COMPACTION_DENIED", { user, compactorWord: denial === compactor ? shellWord(user) : undefined }),
    ];
  }

  /**
   * Notes a transaction of Kubernetes' compactor that its user may not make. The compactor then never calls Compact.
   */
  noteTxn(caller: Caller, { success }: TxnRequest): void {
    if (success.some(putsCompactorKey) && !this.#mayUseKey(caller)) this.#note(caller, "compactor");
  }

  /** Notes a denied call of Compact. Kubernetes' compactor has written its key before, possibly at another member. */
  noteCompact(caller: Caller): void {
    const { store } = this.#parts.replica.keyspace;
    const hasKey = store.getRow(COMPACTOR_KEY, 0) !== NO_ROW;
    this.#note(caller, hasKey && this.#mayUseKey(caller) ? "compactor" : "other");
  }

  /** Ignores a caller that is not a user of the cluster, since anyone could then raise the warning. */
  #note(caller: Caller, kind: "compactor" | "other"): void {
    const { clock, replica: { keyspace: { auth, store } } } = this.#parts;
    const requester = caller.identify();
    if (typeof requester === "string" || auth.user(requester.username) === undefined) return;
    this.#last[kind] = { requester, atMs: clock.monotonicMs(), compactRevision: store.compactRevision };
  }

  #mayUseKey(caller: Caller): boolean {
    return (["read", "write"] as const).every((kind) => {
      const spans = permittedSpans(this.#parts.replica.keyspace.auth, caller, kind);
      return typeof spans !== "string" && includes(unite(spans), COMPACTOR_KEY);
    });
  }

  /** Whether the denial is recent, nothing has compacted since, and the user would be denied again. */
  #stands(denial: Denial): boolean {
    const { clock, replica: { keyspace: { auth, store } } } = this.#parts;
    if (clock.monotonicMs() - denial.atMs > REPORTED_MS || store.compactRevision !== denial.compactRevision) {
      return false;
    }
    const user = { ...denial.requester, authRevision: auth.revision };
    const denied = auth.checkPrivilege(user, "compactor");
    if (denied !== undefined || denial !== this.#last.compactor) return denied === "permission_denied";
    const keyDenied = auth.checkRead(user, COMPACTOR_KEY, EMPTY_BYTES) ??
      auth.checkWrite(user, COMPACTOR_KEY, EMPTY_BYTES);
    return keyDenied !== undefined;
  }
}

function putsCompactorKey(operation: RequestOp): boolean {
  return operation.kind === "put" && equalBytes(operation.put.key, COMPACTOR_KEY);
}
