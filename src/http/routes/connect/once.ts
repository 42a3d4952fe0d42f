import type { MiddlewareHandler } from "hono";
import { copyOfText } from "../../../base/bytes.ts";
import { IDEMPOTENCY_KEY, IDEMPOTENCY_PREFIX } from "../../../base/text/idempotency.ts";
import { ownError, statusOfFault } from "../../../transport/rpc/call/mod.ts";
import type { HttpEnvironment } from "../../exchange/mod.ts";
import { type Central, IDEMPOTENCY_KEY_SIZE_MAX } from "../central/mod.ts";
import { connectErrorResponse } from "./errors.ts";

/** Refuses a request whose `idempotency-key` may have come before: see `SeenRequests`. */
export function serveOnce(central: Central): MiddlewareHandler<HttpEnvironment> {
  return ({ env: request }, next) => {
    const key = request.headers.get(IDEMPOTENCY_KEY);
    if (key === undefined) return next();
    return central.claimRequest(copyOfText(key.slice(0, IDEMPOTENCY_KEY_SIZE_MAX)), request).then<
      void | Response,
      Response
    >(
      ({ isFirst, prefix }) => {
        if (prefix !== undefined) request.responseFields = [...request.responseFields, [IDEMPOTENCY_PREFIX, prefix]];
        return isFirst ? next() : connectErrorResponse(request, ownError("REQUEST_REPEATED"));
      },
      // The call from a front thread to the core thread failed: the client has left, or is over its memory limit.
      (reason) => connectErrorResponse(request, statusOfFault(reason)),
    );
  };
}
