import { AUDIT_NAME_SIZE_MAX } from "../../api/mod.ts";
import type { AuditLog } from "../../io/audit.ts";
import type { RefusedHandshake } from "../../transport/tls/mod.ts";

/** Records a refused TLS handshake in the audit log. */
export function auditHandshake(log: AuditLog, { endpoint, remoteAddress, commonName, error }: RefusedHandshake): void {
  const name = commonName === "" ? "" : `"name":${text(commonName)},`;
  log.write(
    `"user":"","proof":"none","remote":${text(remoteAddress)},"handshake":"${endpoint}",${name}` +
      `"code":"UNAUTHENTICATED","error":${text(error)}`,
    "handshake",
  );
}

function text(value: string): string {
  return JSON.stringify(value.slice(0, AUDIT_NAME_SIZE_MAX));
}
