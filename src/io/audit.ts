/** Lines that any client can cause. Each kind is sampled by itself, so that a crowd of pages hides no guessed passwords. */
export type SampledKind = "handshake" | "login" | "request";

/** The audit log, as those see it who have something to write down. */
export interface AuditLog {
  /** False: the operator wants calls refused rather than lines lost, and no line can be written now. */
  readonly takesCalls: boolean;
  /** Writes a line with the time and these fields: JSON without its braces. Neither waits nor throws. A `sampled` line may be only counted. */
  write(fields: string, sampled?: SampledKind): void;
}
