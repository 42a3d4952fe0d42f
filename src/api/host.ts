import type { Clock } from "../io/clock.ts";
import type { Crypto } from "../io/crypto.ts";
import type { Logger } from "../io/log.ts";
import type { Member } from "../member/mod.ts";
import type { ApiMetrics } from "./api_metrics.ts";
import type { RenewedTokens } from "./renewed_tokens.ts";

export interface HostOptions {
  /** `--max-txn-ops` */
  readonly txnOperationsMax: number;
  /** `--max-request-bytes` */
  readonly requestSizeMax: number;
  /** `--watch-progress-notify-interval` in milliseconds */
  readonly watchProgressIntervalMs: number;
  readonly clock: Clock;
  readonly crypto: Crypto;
  readonly log: Logger;
}

/** What a member provides to the services that use its state. */
export interface MemberHost extends HostOptions {
  readonly member: Member;
  readonly metrics: ApiMetrics;
  readonly renewedTokens: RenewedTokens;
}
