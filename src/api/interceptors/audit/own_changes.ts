/** Writes the lines of the changes that a member makes to users and roles by itself, as its users file declares. */
import type { AuditLog } from "../../../io/audit.ts";
import type { ChangeAudit } from "../../../member/mod.ts";
import { pathOf } from "../../../transport/rpc/call/mod.ts";
import { declaredMethods } from "../../catalog.ts";
import { describe } from "./record.ts";
import { nameText } from "./subject.ts";

/** Each line has the method and the subject of the call with which an administrator would make the same change. */
export function auditOwnChanges(log: AuditLog): ChangeAudit {
  return {
    check(): void {
      if (!log.takesCalls) throw new Error("the audit log cannot be written, and --audit-strict is set");
    },
    record(method, request, error): void {
      const path = pathOf(method);
      const fields = describe(declaredMethods.get(path)!, request);
      const outcome = error === undefined ? '"OK"' : `"UNKNOWN","error":${JSON.stringify(nameText(error))}`;
      log.write(`"user":"","proof":"configuration","method":"${path}",${fields}${fields && ","}"code":${outcome}`);
    },
  };
}
