/**
 * The kinds of audit lines that any client can trigger. Each kind is sampled separately, so that a flood of browser
 * requests cannot hide password guessing.
 */
export type SampledKind = "handshake" | "login" | "request";

/** One operation of a request on a key or a range. */
export interface AuditedKey {
  readonly use: "put" | "delete" | "read" | "compare" | "watch" | "lock" | "unlock" | "elect" | "grant" | "revoke";
  readonly key: Uint8Array;
  readonly rangeEnd?: Uint8Array;
}

/** The interface through which other modules write to the audit log. */
export interface AuditLog {
  /** False if calls must be refused: the audit log cannot be written, and the operator prefers that to losing lines. */
  readonly takesCalls: boolean;
  /**
   * Writes a line with the time and `fields`, which is a JSON object without its braces. It neither waits nor throws.
   * If `sampled` is set, the line may be counted instead of written.
   */
  write(fields: string, sampled?: SampledKind): void;
}
