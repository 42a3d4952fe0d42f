/** Converts and reports exceptions that end a call, for every protocol. */

import { AssertionError } from "../../../base/assert.ts";
import { ExpectedError } from "../../../base/expected_error.ts";
import { type Logger, silentLogger } from "../../../io/log.ts";
import { Code, RpcError } from "./call.ts";

let faultLog: Logger = silentLogger;

/** Sets the log of this thread's unexpected exceptions. */
export function logFaultsTo(log: Logger): void {
  faultLog = log;
}

/** Returns the gRPC status for an exception without reporting it, for code that rethrows the exception. */
export function statusOf(reason: unknown): RpcError {
  if (reason instanceof RpcError) return reason;
  return new RpcError(Code.UNKNOWN, reason instanceof Error ? reason.message : String(reason));
}

/** Reports an exception and returns its gRPC status, for code that turns the exception into a response. */
export function statusOfFault(reason: unknown): RpcError {
  reportFault(reason);
  return statusOf(reason);
}

/**
 * Reports an exception that is not rethrown. A failed assertion ends the process, and any other bug is logged with its
 * stack.
 */
export function reportFault(reason: unknown): void {
  if (reason instanceof RpcError || reason instanceof ExpectedError) return;
  if (reason instanceof AssertionError) {
    // Throw from a microtask too, because callers such as Connect's router catch every exception.
    queueMicrotask(() => {
      throw reason;
    });
    throw reason;
  }
  const stack = reason instanceof Error ? reason.stack : undefined;
  faultLog.error("a request failed with an unexpected exception", { "error": reason, "error-stacktrace": stack });
}
