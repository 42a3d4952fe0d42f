import type { AdmittedWrite } from "../../member/mod.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import { type Call, RESPONSE_DROPPED, RpcError, type UnaryCall } from "../../transport/rpc/call/mod.ts";
import { RaftOperation, type TxnRequest } from "../../transport/wire/mod.ts";
import { fromRead } from "../errors.ts";
import { fail, replyWithHeader, sizeOf } from "../response.ts";
import type { Demand, WriteContext } from "./demand.ts";
import { type OnResult, type OnSettled, propose } from "./proposal.ts";

interface MemoryRetry {
  waitForMemory(bytes: Uint8Array, refused: Reservation): void;
}

/**
 * A request that has passed its checks, and the owner of all that was reserved for it. It is used once, by `propose` or
 * `execute`, and releases everything whatever becomes of the call.
 */
export class PreparedWrite<OwnCall extends Call> {
  readonly #context: WriteContext<OwnCall>;
  readonly #demand: Demand;
  readonly #memory: Reservation | undefined;
  readonly #tenants: AdmittedWrite | undefined;
  readonly #retry: MemoryRetry;

  constructor(
    context: WriteContext<OwnCall>,
    demand: Demand,
    memory: Reservation | undefined,
    tenants: AdmittedWrite | undefined,
    retry: MemoryRetry,
  ) {
    this.#context = context;
    this.#demand = demand;
    this.#memory = memory;
    this.#tenants = tenants;
    this.#retry = retry;
  }

  /** Proposes the write to Raft. It is for writes whose response contains no key-value records. */
  propose(onResult: OnResult): void {
    this.#memory?.end();
    propose(this.#context, this.#demand, onResult, this.#tenants);
  }

  /** Proposes the write, or runs a transaction that only reads, and responds with the encoded result. */
  execute(this: PreparedWrite<UnaryCall>): void {
    const memory = this.#memory;
    const { operation, readOnlyTxn } = this.#demand;
    if (memory !== undefined) {
      if (readOnlyTxn !== undefined) return this.#read(this.#context.call, readOnlyTxn, memory);
      memory.isOwed = true;
    }
    propose(
      this.#context,
      this.#demand,
      memory !== undefined && operation === RaftOperation.PUT ? respondToPut : respond,
      this.#tenants,
      memory,
    );
  }

  #read(call: UnaryCall, request: TxnRequest, memory: Reservation): void {
    const { facade, caller } = this.#context;
    const { bytes } = this.#demand;
    const retry = this.#retry;
    this.#tenants?.end();
    facade.readTxn(caller, call, request, memory, (result) => {
      // A read-only transaction has changed nothing, so it can run again once more memory is reserved for its result.
      if (result === "response_too_large") retry.waitForMemory(bytes, memory);
      else if (typeof result === "string") refuse(call, fromRead(result), memory);
      else replyWithHeader(call, facade, result.revision, result.body, memory);
    });
  }
}

const respond: OnSettled<UnaryCall> = (result, call, facade, memory) => {
  // After an error the entry may still be applied. Its result then holds no memory, since `refuse` has ended the
  // reservation `memory`.
  if (result instanceof RpcError) refuse(call, result, memory);
  else replyWithHeader(call, facade, result.revision, result.body, memory);
};

/** Applying a put copies the previous record without reserving memory for it, so the memory is reserved here. */
const respondToPut: OnSettled<UnaryCall> = (result, call, facade, memory) => {
  const isHeld = result instanceof RpcError || memory!.tryHold(sizeOf(result.body));
  respond(isHeld ? result : RESPONSE_DROPPED, call, facade, memory);
};

function refuse(call: UnaryCall, error: RpcError, memory: Reservation | undefined): void {
  memory?.end();
  fail(call, error);
}
