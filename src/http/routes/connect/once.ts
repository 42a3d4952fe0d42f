import type { MiddlewareHandler } from "hono";
import { copyOfText } from "../../../base/bytes.ts";
import { ownError, statusOfFault } from "../../../transport/rpc/call/mod.ts";
import type { HttpEnvironment } from "../../exchange/mod.ts";
import type { Central } from "../central/mod.ts";
import { connectErrorResponse } from "./errors.ts";

/** A longer idempotency key is truncated. */
const IDEMPOTENCY_KEY_SIZE_MAX = 64;

/** Refuses a request whose `idempotency-key` has come before: see `SeenRequests`. */
export function serveOnce(central: Central): MiddlewareHandler<HttpEnvironment> {
  return ({ env: request }, next) => {
    const key = request.headers.get("idempotency-key");
    if (key === undefined) return next();
    return central.claimRequest(copyOfText(key.slice(0, IDEMPOTENCY_KEY_SIZE_MAX)), request).then<
      void | Response,
      Response
    >(
      (isFirst) => isFirst ? next() : connectErrorResponse(request, ownError("REQUEST_REPEATED")),
      // The call from a front thread to the core thread failed: the client has left, or is over its memory limit.
      (reason) => connectErrorResponse(request, statusOfFault(reason)),
    );
  };
}
