import { WireWriter } from "../../base/varint.ts";
import type { Clock } from "../../io/clock.ts";
import type { BackgroundCompression } from "../../io/compression.ts";
import type { HttpField } from "../../io/net.ts";
import type { Logger } from "../../io/log.ts";
import type { Complaints } from "./complaints.ts";
import type { HandlerGate } from "./handler_gate.ts";
import type { HttpClient } from "./http/mod.ts";
import type { Identity } from "./identity.ts";
import type { PeerStatistics } from "./peer_statistics.ts";

/** The maximum size of the encoding buffer that is kept for reuse. A buffer that has grown larger is released. */
const PEER_WRITER_SIZE_MAX = 4 * 1024 * 1024;

/** Everything that the parts of the transport share while it runs. */
export interface PeerContext {
  readonly clock: Clock;
  readonly log: Logger;
  readonly complaints: Complaints;
  readonly client: HttpClient;
  /** The client for the streams of appends. Its connections are marked with ENTRIES_PROTOCOL, so it has its own. */
  readonly entriesClient: HttpClient;
  /** If undefined, compressed snapshots are neither sent nor accepted. */
  readonly compression: BackgroundCompression | undefined;
  readonly handler: HandlerGate;
  readonly identity: Identity;
  /** The header fields that identify this member and its cluster in every request. */
  readonly fields: readonly HttpField[];
  readonly statistics: PeerStatistics;
  /** The shared buffer in which outgoing messages are encoded. `emptyWriter` resets it for the next message. */
  writer: WireWriter;
  readonly connectTimeoutMs: number;
  readonly readTimeoutMs: number;
  readonly writeTimeoutMs: number;
}

/** Empties the shared writer for the next message. */
export function emptyWriter(context: PeerContext): WireWriter {
  if (context.writer.bytes.length > PEER_WRITER_SIZE_MAX) context.writer = new WireWriter();
  context.writer.reset();
  return context.writer;
}
