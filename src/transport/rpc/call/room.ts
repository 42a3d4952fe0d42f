/** Errors and retries for calls that exceed the memory budget. */

import type { OwnReason } from "../../../base/errors/reasons.ts";
import type { Job } from "../../../base/steps.ts";
import {
  BudgetShare,
  type MemoryBudget,
  type MemoryLimit,
  Reservation,
  type TimeAccount,
  Use,
} from "../../admission/mod.ts";
import type { Call, RpcError } from "./call.ts";
import { ownError, type OwnErrorOptions, tryLater } from "./errors.ts";

const MEMORY_LIMITS: Readonly<Record<MemoryLimit, string>> = {
  server: "--max-buffered-bytes",
  share: "this client's share of --max-buffered-bytes",
  client: "--max-client-buffered-bytes",
};

/** Returns the error of `reason` for each memory limit. They are built once, because refusals come in bursts. */
export function memoryErrors(reason: OwnReason, options?: OwnErrorOptions): Readonly<Record<MemoryLimit, RpcError>> {
  const at = (limit: MemoryLimit): RpcError => tryLater(reason, { ...options, detail: MEMORY_LIMITS[limit] });
  return { server: at("server"), share: at("share"), client: at("client") };
}

const NO_BUFFER_SPACE = memoryErrors("BUFFER_LIMIT_EXCEEDED", { metadata: { applied: "no" } });
const CALL_EVICTED = memoryErrors("BUFFER_LIMIT_EXCEEDED");

/** Whatever knows the limit at which memory has just been refused. */
type Refused = Pick<MemoryBudget, "refusedLimit">;

/** The error for work that cannot wait for memory: new calls, and messages to a client that does not read. */
export function noBufferSpace({ refusedLimit = "server" }: Refused): RpcError {
  return NO_BUFFER_SPACE[refusedLimit];
}

/** Like `noBufferSpace`, for a call whose handler has run, so that its request may have been applied. */
export function callEvicted({ refusedLimit = "server" }: Refused): RpcError {
  return CALL_EVICTED[refusedLimit];
}

export const RESULT_TOO_LARGE: RpcError = ownError("RESPONSE_TOO_LARGE", { metadata: { applied: "no" } });
/**
 * The error for a response that is dropped as a last resort, because unread responses fill the whole memory budget. The
 * client must not repeat the request.
 */
export const RESPONSE_DROPPED: RpcError = ownError("RESPONSE_DROPPED");

/** A unary response up to this size is not charged to the memory budget: the charge for its request covers it. */
const UNCOUNTED_REPLY_SIZE_MAX = 4 * 1024;

/**
 * Charges a response's `size` bytes to the memory budget for one microtask, until the promise that carries it is
 * delivered. Thousands of reads may complete before any caller can charge its own response, and the budget's check for
 * memory pressure (`MemoryBudget.isCrowded`) must already include their responses.
 */
export function countUntilReceived(budget: MemoryBudget, size: number): void {
  if (size <= UNCOUNTED_REPLY_SIZE_MAX || !(budget instanceof BudgetShare)) return;
  budget.reserve(size);
  queueMicrotask(() => budget.release(size));
}

type WaitingCall = Pick<Call, "budget" | "onCancel">;

interface Runner {
  runJob(job: Job, account?: TimeAccount): void;
}

/**
 * Retries a call whose result did not fit into its memory reservation, `refused`. This releases `refused`, so that the
 * call holds no partial result, and waits for a larger reservation. It then passes the new one to `start`, which runs
 * in the client's share of CPU time, unless the call was canceled meanwhile. Returns false, without a retry, if the
 * result needs more memory than can ever be granted.
 */
export function retryWithRoom(
  call: WaitingCall,
  refused: Reservation,
  runner: Runner,
  start: (granted: Reservation) => void,
): boolean {
  const { neededSize, sizeMax } = refused;
  refused.end();
  const granted = new Reservation(call.budget, Use.RESULT);
  // The final size is not known, so ask for twice the size that was refused. All failed attempts together then cost
  // less work than the last one.
  const wait = granted.expect(Math.max(neededSize, Math.min(2 * neededSize, sizeMax)));
  if (granted.isOver) return false;
  call.onCancel(() => granted.end());
  const step = (): "done" => {
    if (!granted.isOver) start(granted);
    return "done";
  };
  void Promise.resolve(wait).then(() => runner.runJob({ step }, call.budget.time));
  return true;
}
