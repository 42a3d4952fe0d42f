/** What becomes of an exception that ends a call, on every protocol. */

import { AssertionError } from "../../../base/assert.ts";
import { type Logger, silentLogger } from "../../../io/log.ts";
import { Code, RpcError } from "./call.ts";

let faultLog: Logger = silentLogger;

/** Sets the log of this thread's unexpected exceptions. */
export function logFaultsTo(log: Logger): void {
  faultLog = log;
}

/** The gRPC status for an exception, for code that looks at it and passes it on. */
export function statusOf(reason: unknown): RpcError {
  if (reason instanceof RpcError) return reason;
  return new RpcError(Code.UNKNOWN, reason instanceof Error ? reason.message : String(reason));
}

/**
 * The same, for code that turns the exception into a response. A failed assertion ends the process instead, and any other
 * exception that is no RpcError is logged with its stack.
 */
export function statusOfFault(reason: unknown): RpcError {
  if (reason instanceof RpcError) return reason;
  if (reason instanceof AssertionError) {
    // Connect's router, among others, catches whatever is thrown through it.
    queueMicrotask(() => {
      throw reason;
    });
    throw reason;
  }
  const stack = reason instanceof Error ? reason.stack : undefined;
  faultLog.error("a request failed with an unexpected exception", { "error": reason, "error-stacktrace": stack });
  return statusOf(reason);
}
