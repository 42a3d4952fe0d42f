import { type Caller, isNameless, type Member } from "../../member/mod.ts";
import { KV } from "../../gen/etcdserverpb/kv_pb.ts";
import { pathOf } from "../../transport/rpc/call/mod.ts";
import { confirmPrivilege, mayLagInAccess } from "../confirm_privilege.ts";
import { fromApply } from "../errors.ts";
import type { EitherCall, ServiceMethod } from "../service.ts";

const COMPACT_PATH = pathOf(KV.method.compact);

/** Refuses callers that lack the `access` of a method, before the request is decoded. */
export function withAccessChecks(methods: readonly ServiceMethod[], member: Member): ServiceMethod[] {
  const { facade } = member;
  return methods.map((method): ServiceMethod => {
    const required = method.access;
    if (required === "open" || required === "request") return method;
    const mustConfirm = required !== "user" && method.effect !== "read" && !method.needsNoQuorum;
    const handle = (call: EitherCall, request: Uint8Array, caller: Caller) => {
      const denied = required === "user"
        ? facade.access.checkUser(caller)
        : facade.access.checkPrivilege(caller, required);
      if (denied !== undefined && method.path === COMPACT_PATH) facade.compactionDenials.noteCompact(caller);
      if (denied !== undefined && !(method.servesProxies && isNameless(caller))) throw fromApply(denied);
      if (!mustConfirm || !mayLagInAccess(member)) return method.handle(call, request, caller);
      const copy = request.slice();
      return confirmPrivilege(member, caller, required, call).then(() => method.handle(call, copy, caller));
    };
    return { ...method, handle };
  });
}
