/** The worker messages between the core thread and a stage. An `id` names a job or a connection. */

import type {
  ChainRequest,
  DetachedConnection,
  ListenAddress,
  StreamSecurity,
  TlsClient,
  TlsServer,
  TlsSettings,
} from "../../io/net.ts";
import type { BellEnd, SharedStreamEnd } from "../../io/stages/mod.ts";
import type { FileLoan } from "../../io/disk.ts";
import type { SentError } from "./errors.ts";

/** The `workerData` of a stage. */
export interface StageSetup {
  readonly bell: BellEnd;
}

/** TLS settings without their verifier, which stays on the core thread. */
export interface SentTlsSettings extends Omit<TlsSettings, "verify"> {
  readonly hasVerifier: boolean;
}

export interface JobOrder {
  readonly kind: "job";
  readonly id: number;
  readonly name: string;
  readonly input: unknown;
  readonly memoryId: number;
  /** Only the first job in a memory brings it along. */
  readonly buffer: SharedArrayBuffer | undefined;
  readonly file: FileLoan | undefined;
}

export interface DialOrder {
  readonly kind: "dial";
  readonly id: number;
  readonly to: ListenAddress;
  readonly timeoutMs: number;
  readonly tls: Pick<TlsClient, "serverName" | "skipsVerification" | "protocols">;
  readonly settings: SentTlsSettings;
}

export interface AcceptOrder {
  readonly kind: "accept";
  readonly id: number;
  readonly connection: DetachedConnection;
  readonly tls: Pick<TlsServer, "requiresCertificate" | "acceptsCertificate" | "protocols">;
  readonly settings: SentTlsSettings;
}

export type SocketOrder =
  | DialOrder
  | AcceptOrder
  /** The response to a "handshake". The connection is admitted if there is no `refusal`. */
  | { readonly kind: "verdict"; readonly id: number; readonly refusal: SentError | undefined }
  | { readonly kind: "close"; readonly id: number };

export type Order = JobOrder | SocketOrder;

export interface JobReport {
  readonly kind: "job done";
  readonly id: number;
  readonly output: unknown;
  readonly error: SentError | undefined;
  /** See `FileLoan.isDirty`. */
  readonly isFileDirty: boolean;
}

export interface HandshakeReport {
  readonly kind: "handshake";
  readonly id: number;
  readonly security: StreamSecurity;
  /** What the verifier has to check; undefined if the handshake did not call for it. */
  readonly chain: ChainRequest | undefined;
}

export interface OpenedReport {
  readonly kind: "opened";
  readonly id: number;
  readonly remoteAddress: string;
  readonly end: SharedStreamEnd;
}

export type SocketReport =
  | HandshakeReport
  | OpenedReport
  /** See `TlsServer.refused`. */
  | { readonly kind: "refused"; readonly id: number; readonly serverName: string; readonly reason: SentError }
  /** The last report of every connection, whether or not it was opened. */
  | { readonly kind: "closed"; readonly id: number; readonly error: SentError | undefined };

export type Report = { readonly kind: "running"; readonly threadId: number } | JobReport | SocketReport;
