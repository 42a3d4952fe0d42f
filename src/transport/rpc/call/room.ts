/** Calls that find no space in the budget. */

import type { Job } from "../../../base/steps.ts";
import { BudgetShare, type MemoryBudget, Reservation, type TimeAccount, Use } from "../../admission/mod.ts";
import type { Call, RpcError } from "./call.ts";
import { ownError, tryLater } from "./errors.ts";

/** For what cannot wait: new calls, and messages of a client that does not read. */
export const NO_BUFFER_SPACE: RpcError = tryLater("BUFFER_LIMIT_EXCEEDED", { metadata: { applied: "no" } });
/** The same for a call whose handler has run. */
export const CALL_EVICTED: RpcError = tryLater("BUFFER_LIMIT_EXCEEDED");
export const RESULT_TOO_LARGE: RpcError = ownError("RESPONSE_TOO_LARGE", { metadata: { applied: "no" } });
/** The last resort, when unread responses fill the whole budget. The client must not repeat the request. */
export const RESPONSE_DROPPED: RpcError = ownError("RESPONSE_DROPPED");

/** The cost of its request covers a unary response up to this size. */
const UNCOUNTED_REPLY_SIZE_MAX = 4 * 1024;

/**
 * Counts a response that is passed on by a promise. Thousands of reads may end in one turn, before any caller can count its
 * response, and each has to see the copies of the earlier ones (`MemoryBudget.isCrowded`).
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
 * Ends `refused`, which found no space, and calls `start` in the client's time with a reservation that has space for more. The
 * call holds no result meanwhile. `start` is never called if the call ends first. Returns false if no call may hold that much.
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
  // The final size is not known. Doubling keeps the repeated work below that of the last attempt.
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
