import type { StreamCall, UnaryCall } from "../../transport/rpc/call/mod.ts";
import type { Caller, StateFacade } from "../../member/mod.ts";
import { fromApply } from "../errors.ts";
import type { ServiceMethod } from "../service.ts";

/** The same methods, refusing callers who may not call them, whatever they ask for. */
export function withAccessChecks(methods: readonly ServiceMethod[], facade: StateFacade): ServiceMethod[] {
  return methods.map((method): ServiceMethod => {
    const { access } = method;
    if (access === "open" || access === "request") return method;
    // One case per shape of a call: their handlers differ in type.
    switch (method.kind) {
      case "unary": {
        const handle = (call: UnaryCall, request: Uint8Array, caller: Caller) => {
          check(facade, access, caller);
          return method.handle(call, request, caller);
        };
        return { ...method, handle };
      }
      case "server_streaming": {
        const handle = (call: StreamCall, request: Uint8Array, caller: Caller) => {
          check(facade, access, caller);
          return method.handle(call, request, caller);
        };
        return { ...method, handle };
      }
      default: {
        const handle = (call: StreamCall, caller: Caller) => {
          check(facade, access, caller);
          return method.handle(call, caller);
        };
        return { ...method, handle };
      }
    }
  });
}

/** Throws why not. */
function check({ access: stateAccess }: StateFacade, access: "user" | "admin", caller: Caller): void {
  const denied = access === "admin" ? stateAccess.checkAdmin(caller) : stateAccess.checkUser(caller);
  if (denied !== undefined) throw fromApply(denied);
}
