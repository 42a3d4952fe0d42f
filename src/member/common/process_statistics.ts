import type { Histogram } from "../../base/histogram.ts";

/** The metrics of this member's backup archiver. Times are in milliseconds since 1970; 0: never. */
export interface BackupMetrics {
  /** Whether this archiver is the one in the cluster that writes the backup. */
  readonly isOnDuty: boolean;
  /** The URL of the object store. */
  readonly location: string;
  /** The path of the encryption key; empty if there is none. */
  readonly keyFile: string;
  /** The ID of the backup timeline that the archiver writes; empty if there is none. */
  readonly timeline: string;
  /** The time of the timeline's oldest base snapshot, and the latest time that can be restored. */
  readonly firstMs: number;
  readonly restorableMs: number;
  /** The age of the oldest change that is not yet in the object store. */
  readonly lagMs: number;
  readonly baseMs: number;
  readonly verifiedMs: number;
  readonly failureCount: number;
  /** Whether the backup is known to have nothing to restore. */
  readonly isEmpty: boolean;
  /** This is set while another cluster or history owns the backup. */
  readonly obstacle?: object | undefined;
  readonly directoryId?: string | undefined;
}

/** An action that this member's autopilot has taken or refused. The text includes the reason. */
export interface AutopilotEvent {
  readonly timeMs: number;
  readonly text: string;
  readonly isRefusal: boolean;
}

/** Statistics of the process and its clients, which are collected outside the member. */
export interface ProcessStatistics {
  /** Bytes of memory, and seconds of CPU time since the start. */
  readonly memorySize: number;
  readonly processorSeconds: number;
  readonly connectionCount: number;
  /** Calls that have begun, and those that have ended with an error, since the start. */
  readonly callCount: number;
  readonly failedCallCount: number;
  /** Bytes of requests and responses since the start. */
  readonly receivedSize: number;
  readonly sentSize: number;
  /** The earliest expiry of any certificate, in milliseconds since 1970; 0 if there is no certificate. */
  readonly certificateEndMs: number;
  /** The round-trip times to each peer. Default: not measured. */
  readonly peerLatencies?: readonly { readonly memberId: bigint; readonly seconds: Histogram }[];
  /** Undefined if this member has no archiver. */
  readonly backup?: BackupMetrics;
  /** The autopilot's events, oldest first; undefined if this member has no autopilot. */
  readonly autopilotEvents?: readonly AutopilotEvent[];
}

export const NO_PROCESS_STATISTICS: ProcessStatistics = {
  memorySize: 0,
  processorSeconds: 0,
  connectionCount: 0,
  callCount: 0,
  failedCallCount: 0,
  receivedSize: 0,
  sentSize: 0,
  certificateEndMs: 0,
};
