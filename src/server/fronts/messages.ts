/**
 * The worker messages between the core (main) thread and a front thread, which serves client connections. RPCs travel
 * through shared-memory ring buffers instead (`rpc/relay`).
 */
import { type Condition } from "../../base/conditions/condition.ts";
import type { Tally } from "../../base/tally.ts";
import type { ClientAddress, ClientUrls, FrontPlan, Outage } from "../../http/mod.ts";
import type { LogFields, LogLevel } from "../../io/log.ts";
import type { LinkEnd } from "../../transport/rpc/relay/mod.ts";
import type { CertificateUse, RefusedHandshake, SecurityOptions } from "../../transport/tls/mod.ts";
import type { BudgetSettings } from "../../config/mod.ts";

/** The `workerData` of a front thread. */
export interface FrontSetup {
  readonly end: LinkEnd;
  readonly tally: Tally;
  readonly budget: BudgetSettings;
  readonly security: SecurityOptions | undefined;
  /** An integer in shared memory, which counts this thread's reports that the core thread has not read. */
  readonly unreadCount: Int32Array;
}

/**
 * Who else may listen on a front thread's ports: no other listener ("none"), only the front threads that start after it
 * ("first"), or any process ("any").
 */
export type PortSharing = "none" | "first" | "any";

export type FrontUrls = Pick<ClientUrls, "urls" | "httpUrls" | "isGrpcApart">;

export type Order =
  | { readonly kind: "listen"; readonly sharing: PortSharing } & FrontUrls
  | { readonly kind: "waiting"; readonly conditions: readonly Condition[]; readonly metrics: string | undefined }
  | { readonly kind: "start"; readonly plan: FrontPlan }
  | { readonly kind: "look at files" }
  | { readonly kind: "outage"; readonly outage: Outage | undefined }
  | { readonly kind: "stop"; readonly deadlineMs: number };

export type Report =
  | { readonly kind: "listening"; readonly addresses: readonly ClientAddress[] }
  | { readonly kind: "cannot listen"; readonly reason: string }
  | { readonly kind: "stopped" }
  | { readonly kind: "files changed" }
  | { readonly kind: "statistics"; readonly statistics: FrontMetrics }
  | {
    readonly kind: "log";
    readonly level: Exclude<LogLevel, "fatal">;
    readonly message: string;
    readonly fields: LogFields | undefined;
  }
  | { readonly kind: "handshake refused"; readonly refused: RefusedHandshake };

/** Totals since the thread started. */
export interface FrontMetrics {
  readonly processorSeconds: number;
  readonly holdCount: number;
  readonly ringFullCount: number;
  readonly droppedReportCount: number;
  /** The expiring certificates of this thread's clients at present. */
  readonly certificates: readonly CertificateUse[];
}
