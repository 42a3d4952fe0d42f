/**
 * The worker messages between the core (main) thread and a front thread, which serves client connections. RPCs travel
 * through shared-memory ring buffers instead (`rpc/relay`).
 */
import { type Condition } from "../../base/conditions/condition.ts";
import type { Tally } from "../../base/tally.ts";
import type { Revocations } from "../../base/tls/revocations.ts";
import type { Census, ClientUrls, FrontPlan, Outage } from "../../http/mod.ts";
import type { LogFields, LogLevel } from "../../io/log.ts";
import type { DetachedConnection } from "../../io/net.ts";
import type { LinkEnd } from "../../transport/rpc/relay/mod.ts";
import type { ClientRecord } from "../clients/recent_clients.ts";
import type { CertificateUse, RefusedHandshake, SecurityOptions, TlsContents } from "../../transport/tls/mod.ts";
import type { BudgetSettings } from "../../config/mod.ts";

export type FrontUrls = Pick<ClientUrls, "urls" | "httpUrls">;

/** The `workerData` of a front thread. */
export interface FrontSetup extends FrontUrls {
  readonly end: LinkEnd;
  readonly mirror: SharedArrayBuffer;
  readonly tally: Tally;
  readonly settings: BudgetSettings;
  readonly security: SecurityOptions | undefined;
  /** An integer in shared memory, which counts this thread's reports that the core thread has not read. */
  readonly unreadCount: Int32Array;
}

/** An order that replaces the previous one of its kind. A thread that starts later gets the last of each. */
export type StateOrder =
  | { readonly kind: "waiting"; readonly conditions: readonly Condition[]; readonly metrics: string | undefined }
  | { readonly kind: "revocations"; readonly revocations: Revocations }
  | { readonly kind: "start"; readonly plan: FrontPlan }
  | { readonly kind: "outage"; readonly outage: Outage | undefined };

export interface Adoption {
  readonly kind: "adopt";
  readonly connection: DetachedConnection;
  /** The position of the listener that has accepted it: see `ClientUrls.passOn`. */
  readonly position: number;
  /** See `Newcomers`. */
  readonly isNewcomer: boolean;
}

/** Reported by the thread that has reloaded a TLS file, and passed on to all, since the file may break again. */
interface FilesChange {
  readonly kind: "files changed";
  readonly contents: TlsContents;
}

export type Order =
  | StateOrder
  | Adoption
  | { readonly kind: "census"; readonly id: number; readonly filter: string }
  | { readonly kind: "record"; readonly id: number }
  | FilesChange
  | { readonly kind: "stop"; readonly deadlineMs: number };

export type Report =
  | { readonly kind: "cannot serve"; readonly reason: string }
  | { readonly kind: "closed"; readonly remoteAddress: string }
  | { readonly kind: "stopped" }
  | { readonly kind: "census"; readonly id: number; readonly census: Census }
  | { readonly kind: "record"; readonly id: number; readonly record: ClientRecord | undefined }
  | FilesChange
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
  /** The ID by which the core thread reads this thread's CPU time. */
  readonly threadId: number;
  readonly holdCount: number;
  readonly ringFullCount: number;
  readonly droppedReportCount: number;
  /** The expiring certificates of this thread's clients at present. */
  readonly certificates: readonly CertificateUse[];
}
