import { create, toBinary } from "@bufbuild/protobuf";
import { assert } from "../../base/assert.ts";
import { MAINTENANCE_QUOTA_RATIO } from "../../base/namespace_limits.ts";
import { TxnResponseSchema } from "../../gen/etcdserverpb/kv_pb.ts";
import type { Outcome } from "../../state/apply/mod.ts";
import { AlarmType, type Keyspace } from "../../state/keyspace/mod.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import { alarmRequest, type Caller, type Patience, type Settle } from "../common/mod.ts";
import type { AdmittedWrite } from "../namespaces/mod.ts";

/** The maximum attempts at one transaction. An attempt fails if another member raises its NOSPACE alarm meanwhile. */
const ATTEMPTS_MAX = 8;

type Result = Parameters<Settle>;

export interface MaintenanceWritesParts {
  readonly keyspace: Keyspace;
  /** Proposes an operation as the member itself, without a user. */
  readonly proposeOwn: (operation: number, body: Uint8Array, settle: Settle) => void;
  /** This is `StateFacade.propose`. */
  readonly propose: MaintenanceWrites["propose"];
}

/**
 * Lets root write in a cluster that is out of space. Otherwise the tenant that filled it could be neither limited nor
 * rolled back.
 *
 * As in etcd, the state machine refuses every put under NOSPACE. So three things are proposed together: clearing the
 * alarms, the transaction, and raising them again. If the last is lost, the next write that does not fit raises one.
 * CORRUPT is never cleared in this way, since nothing would raise it again.
 */
export class MaintenanceWrites {
  readonly #parts: MaintenanceWritesParts;
  /** Serializes attempts under NOSPACE. Otherwise one could start while another has briefly cleared the alarm. */
  #last: Promise<Result> = Promise.resolve([undefined, undefined]);

  constructor(parts: MaintenanceWritesParts) {
    this.#parts = parts;
  }

  /** Whether a write of `cost` bytes fits. It may exceed the quota, but only up to a limit that protects the disk. */
  hasRoomFor(cost: number): boolean {
    const { quota } = this.#parts.keyspace;
    return quota.used + cost < MAINTENANCE_QUOTA_RATIO * quota.limit;
  }

  /**
   * Like StateFacade.propose, for a transaction. Beyond the quota, the response says only whether it wrote anything.
   */
  propose(
    caller: Caller,
    operation: number,
    body: Uint8Array,
    settle: Settle,
    reservation?: Reservation,
    call?: Patience,
    tenants?: AdmittedWrite,
  ): void {
    assert(operation === RaftOperation.TXN, "maintenance writes are transactions");
    const copy = new Uint8Array(body);
    void this.#repeat(() =>
      this.#attempt((settle) => this.#parts.propose(caller, operation, copy, settle, reservation, call, tenants))
    ).then((result) => settle(...result));
  }

  async #repeat(attempt: () => Promise<Result>): Promise<Result> {
    const inTurn = (): Promise<Result> => this.#last = this.#last.then(attempt);
    let result = await (this.#parts.keyspace.alarms.isRaised(AlarmType.NOSPACE) ? inTurn() : attempt());
    for (let count = 1; count < ATTEMPTS_MAX && result[0] !== undefined && isUnapplied(result[0]); count++) {
      result = await inTurn();
    }
    const [outcome] = result;
    return outcome?.error === "no_space" && !isUnapplied(outcome) ? [asSuccess(outcome), undefined] : result;
  }

  async #attempt(proposeTxn: (settle: Settle) => void): Promise<Result> {
    const { keyspace, proposeOwn } = this.#parts;
    const alarms = keyspace.alarms.list(AlarmType.NOSPACE);
    const change = (action: "ACTIVATE" | "DEACTIVATE"): Promise<unknown>[] =>
      alarms.map(({ memberId }) =>
        new Promise((done) => proposeOwn(...alarmRequest(action, "NOSPACE", memberId), done))
      );
    change("DEACTIVATE");
    const settled = new Promise<Result>((resolve) => proposeTxn((...result) => resolve(result)));
    await Promise.all(change("ACTIVATE"));
    return await settled;
  }
}

/**
 * Whether an alarm refused the transaction. A transaction that only exceeds the quota is applied, and has a revision.
 */
function isUnapplied({ error, revision }: Outcome): boolean {
  return error === "no_space" && revision === 0;
}

function asSuccess(outcome: Outcome): Outcome {
  const response = create(TxnResponseSchema, { succeeded: outcome.endRow > outcome.firstRow });
  return { ...outcome, error: undefined, body: [toBinary(TxnResponseSchema, response)] };
}
