/** What becomes of an exception that ends a call, on every protocol. */

import { AssertionError } from "../../../base/assert.ts";
import { ExpectedError } from "../../../base/expected_error.ts";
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

/** The same, for code that turns the exception into a response. It is reported first. */
export function statusOfFault(reason: unknown): RpcError {
  reportFault(reason);
  return statusOf(reason);
}

/** For an exception that goes no further. A failed assertion ends the process, and any other bug is logged with its stack. */
export function reportFault(reason: unknown): void {
  if (reason instanceof RpcError || reason instanceof ExpectedError) return;
  if (reason instanceof AssertionError) {
    // Connect's router, among others, catches whatever is thrown through it.
    queueMicrotask(() => {
      throw reason;
    });
    throw reason;
  }
  const stack = reason instanceof Error ? reason.stack : undefined;
  faultLog.error("a request failed with an unexpected exception", { "error": reason, "error-stacktrace": stack });
}
