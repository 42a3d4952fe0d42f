import { type Caller, isNameless, type StateFacade } from "../../member/mod.ts";
import { fromApply } from "../errors.ts";
import type { EitherCall, ServiceMethod } from "../service.ts";

/** Refuses callers that lack the `access` of a method, before the request is decoded. */
export function withAccessChecks(methods: readonly ServiceMethod[], facade: StateFacade): ServiceMethod[] {
  return methods.map((method): ServiceMethod => {
    const required = method.access;
    if (required === "open" || required === "request") return method;
    const handle = (call: EitherCall, request: Uint8Array, caller: Caller) => {
      const denied = required === "admin" ? facade.access.checkAdmin(caller) : facade.access.checkUser(caller);
      if (denied !== undefined && !(method.servesProxies && isNameless(caller))) throw fromApply(denied);
      return method.handle(call, request, caller);
    };
    return { ...method, handle };
  });
}
