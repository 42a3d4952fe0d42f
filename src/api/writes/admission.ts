import type { AdmittedWrite } from "../../member/mod.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import { RESPONSE_DROPPED, RpcError, type UnaryCall } from "../../transport/rpc/call/mod.ts";
import { RaftOperation, type TxnRequest } from "../../transport/wire/mod.ts";
import { fromRead } from "../errors.ts";
import { fail, replyWithHeader, sizeOf } from "../response.ts";
import type { Demand, WriteContext } from "./demand.ts";
import { type OnResult, propose } from "./proposal.ts";

interface Readmission {
  waitForMemory(bytes: Uint8Array, refused: Reservation): void;
}

/**
 * An admitted request, and the owner of all that was reserved for it. It is used once, by `propose` or `execute`, and
 * releases everything whatever becomes of the call.
 *
 * The callbacks of a proposal do not refer to `this`, which would keep the decoded request in memory until it settles.
 */
export class Admission {
  readonly #context: WriteContext;
  readonly #demand: Demand;
  readonly #memory: Reservation | undefined;
  readonly #tenants: AdmittedWrite | undefined;
  readonly #readmission: Readmission;

  constructor(
    context: WriteContext,
    demand: Demand,
    memory: Reservation | undefined,
    tenants: AdmittedWrite | undefined,
    readmission: Readmission,
  ) {
    this.#context = context;
    this.#demand = demand;
    this.#memory = memory;
    this.#tenants = tenants;
    this.#readmission = readmission;
  }

  /** Proposes a write whose response has no records. */
  propose(onResult: OnResult): void {
    const tenants = this.#tenants;
    this.#memory?.end();
    propose(this.#context, this.#demand, undefined, (result) => {
      tenants?.end();
      onResult(result);
    });
  }

  /** Proposes the write, or runs a transaction that only reads, and responds with the encoded result. */
  execute(call: UnaryCall): void {
    const memory = this.#memory, tenants = this.#tenants;
    const { facade } = this.#context, { operation, readOnlyTxn } = this.#demand;
    if (memory !== undefined) {
      if (readOnlyTxn !== undefined) return this.#read(call, readOnlyTxn, memory);
      memory.isOwed = true;
    }
    propose(this.#context, this.#demand, memory, (result) => {
      tenants?.end();
      // After an error the entry may still be applied. It then finds the reservation ended, and holds nothing.
      if (result instanceof RpcError) return refuse(call, result, memory);
      // A put copies its previous record without counting it.
      if (operation === RaftOperation.PUT && memory?.tryHold(sizeOf(result.body)) === false) {
        return refuse(call, RESPONSE_DROPPED, memory);
      }
      replyWithHeader(call, facade, result.revision, result.body, memory);
    });
  }

  #read(call: UnaryCall, request: TxnRequest, memory: Reservation): void {
    const { facade, caller } = this.#context, { bytes } = this.#demand, readmission = this.#readmission;
    this.#tenants?.end();
    facade.readTxn(caller, call, request, memory, (result) => {
      // It has changed nothing, so it can run again with more memory.
      if (result === "response_too_large") readmission.waitForMemory(bytes, memory);
      else if (typeof result === "string") refuse(call, fromRead(result), memory);
      else replyWithHeader(call, facade, result.revision, result.body, memory);
    });
  }
}

function refuse(call: UnaryCall, error: RpcError, memory: Reservation | undefined): void {
  memory?.end();
  fail(call, error);
}
