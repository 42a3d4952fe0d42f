/** Proposes a request, and turns the outcome of its entry into a response. */
import { type DescMessage, fromBinary, type MessageInitShape } from "@bufbuild/protobuf";
import { assert } from "../../base/assert.ts";
import { concatBytes } from "../../base/bytes.ts";
import {
  type AdmittedWrite,
  type MemberError,
  NamespaceRefusal,
  type Settle,
  type StateFacade,
} from "../../member/mod.ts";
import type { Outcome } from "../../state/apply/mod.ts";
import type { Reservation } from "../../transport/admission/mod.ts";
import { type Call, RpcError } from "../../transport/rpc/call/mod.ts";
import { fromApply, fromMember, fromRefusal } from "../errors.ts";
import { PendingResponse } from "../pending_response.ts";
import type { Demand, WriteContext } from "./demand.ts";

/** Takes an outcome that has no error, or the error for the client. */
export type OnResult = (result: Outcome | RpcError) => void;

/**
 * Like `OnResult`, but it gets its context as arguments, so that it need not be a closure. Each closure adds about 1%
 * to the CPU time of a put.
 */
export type OnSettled<OwnCall> = (
  result: Outcome | RpcError,
  call: OwnCall,
  facade: StateFacade,
  memory?: Reservation,
) => void;

/**
 * Proposes a request, and charges its client for the CPU time of applying it. `memory` is the reservation in which the
 * key-value records of the result are counted.
 */
export function propose<OwnCall extends Call>(
  { facade, call, caller }: WriteContext<OwnCall>,
  demand: Pick<Demand, "operation" | "bytes" | "operationCount" | "isMaintenance">,
  onSettled: OnSettled<OwnCall>,
  tenants?: AdmittedWrite,
  memory?: Reservation,
): void {
  const estimatedMs = facade.beginWrite(call, demand.operationCount, demand.bytes.length);
  const settle: Settle = (outcome, error, objection) => {
    facade.endWrite(call, estimatedMs);
    tenants?.end();
    const isRefused = outcome === undefined && objection instanceof NamespaceRefusal;
    onSettled(isRefused ? fromRefusal(objection) : resultOf(outcome, error), call, facade, memory);
  };
  const target = demand.isMaintenance ? facade.maintenance : facade;
  target.propose(
    caller,
    demand.operation,
    demand.bytes,
    settle,
    memory,
    call,
    tenants,
  );
}

/** Combines the arguments with which the member settles a proposal. */
export function resultOf(outcome: Outcome | undefined, error: MemberError | undefined): Outcome | RpcError {
  if (error !== undefined) return fromMember(error);
  assert(outcome !== undefined, "a proposal settles with an outcome or an error");
  return outcome.error === undefined ? outcome : fromApply(outcome.error);
}

/** Proposes a request that needs no preparation, since it takes no quota and returns no records. */
export function replicate<Response extends DescMessage>(
  context: WriteContext,
  operation: number,
  bytes: Uint8Array,
  schema: Response,
): PendingResponse<MessageInitShape<Response>> {
  const demand = { operation, bytes, operationCount: 1, isMaintenance: false };
  return responseOf(schema, (onResult) => propose(context, demand, onResult));
}

/** The response to the proposal that `start` makes. Its outcome must have no records. */
export function responseOf<Response extends DescMessage>(
  schema: Response,
  start: (onResult: OnResult) => void,
): PendingResponse<MessageInitShape<Response>> {
  const pending = new PendingResponse<MessageInitShape<Response>>();
  start((result) => {
    if (result instanceof RpcError) return pending.settle(result);
    const { body, revision } = result;
    assert(body.every((part) => part instanceof Uint8Array), "an outcome without records is encoded completely");
    pending.settle({ ...fromBinary(schema, concatBytes(body)), header: { revision: BigInt(revision) } });
  });
  return pending;
}
