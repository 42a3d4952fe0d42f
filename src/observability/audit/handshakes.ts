import { AUDIT_NAME_SIZE_MAX } from "../../api/mod.ts";
import type { AuditLog } from "../../io/audit.ts";
import type { Clock } from "../../io/clock.ts";
import type { RefusedHandshake } from "../../transport/tls/mod.ts";

/** Refused TLS handshakes of a second that are written down; the others are counted. */
const AUDIT_HANDSHAKES_PER_SECOND_MAX = 20;

/**
 * Writes down whose TLS handshake was refused. Any client that reaches a port can cause such lines, and must not push others out of
 * the log by it: there are only so many in a second, and the next one says how many were left out.
 */
export class HandshakeAudit {
  readonly #log: AuditLog;
  readonly #clock: Clock;
  #secondStartMs = -Infinity;
  #count = 0;
  #leftOutCount = 0;

  constructor(log: AuditLog, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  readonly onRefused = ({ endpoint, remoteAddress, commonName, error }: RefusedHandshake): void => {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#secondStartMs >= 1000) {
      this.#secondStartMs = nowMs;
      this.#count = 0;
    }
    if (++this.#count > AUDIT_HANDSHAKES_PER_SECOND_MAX) {
      this.#leftOutCount++;
      return;
    }
    const name = commonName === "" ? "" : `"name":${text(commonName)},`;
    const leftOut = this.#leftOutCount === 0 ? "" : `,"leftOut":${this.#leftOutCount}`;
    this.#leftOutCount = 0;
    this.#log.write(
      `"user":"","proof":"none","remote":${text(remoteAddress)},"handshake":"${endpoint}",${name}` +
        `"code":"UNAUTHENTICATED","error":${text(error)}${leftOut}`,
    );
  };
}

function text(value: string): string {
  return JSON.stringify(value.slice(0, AUDIT_NAME_SIZE_MAX));
}
