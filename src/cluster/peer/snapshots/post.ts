import { WireWriter } from "../../../base/varint.ts";
import type { BackgroundCompression } from "../../../io/compression.ts";
import type { Message } from "../../raft/mod.ts";
import { writeSnapshotHead } from "../codec/mod.ts";
import type { PeerContext } from "../context.ts";
import { fieldValue, type HttpBodySource, HttpError } from "../http/mod.ts";
import { PEER_REPLY_SIZE_MAX } from "../limits.ts";
import type { Link } from "../link.ts";
import { post } from "../post.ts";
import { PROBING_PATH } from "../prober.ts";
import {
  COMPRESSED_SNAPSHOT_PATH,
  compressedFrames,
  SNAPSHOT_ENCODING,
  SNAPSHOT_ENCODING_FIELD,
  SNAPSHOT_PATH,
} from "./encoding.ts";
import type { SnapshotView } from "../transport.ts";
import type { UrlPicker } from "../url_picker.ts";

/** A snapshot transfer fails if the peer accepts no data for this long. */
const PEER_SNAPSHOT_STALL_MS = 30_000;
/** A snapshot transfer fails if the peer takes longer than this after the last byte to save it and respond. */
const PEER_SNAPSHOT_RESPONSE_MS = 2 * 60_000;

/** Posts a snapshot and its database to a peer. Returns whether the peer has stored them safely. Never rejects. */
export async function postSnapshot(link: Link, message: Message, view: SnapshotView): Promise<boolean> {
  const { context, picker, metrics } = link;
  const { clock, connectTimeoutMs, readTimeoutMs } = context;
  const startMs = clock.monotonicMs();
  metrics.snapshotsSending++;
  const compression = context.compression !== undefined && await decompresses(context, picker)
    ? context.compression
    : undefined;
  const source = compression === undefined ? plainBody(message, view) : compressedBody(message, view, compression);
  let wireSize = 0;
  const body: HttpBodySource = {
    size: source.size,
    async read(target, position) {
      const count = await source.read(target, position);
      wireSize += count;
      metrics.snapshotWireBytesSent += count;
      return count;
    },
  };
  const hasArrived = await post(link, {
    path: compression === undefined ? SNAPSHOT_PATH : COMPRESSED_SNAPSHOT_PATH,
    from: message.from,
    contentType: "application/octet-stream",
    body,
    patience: {
      connectMs: connectTimeoutMs,
      responseMs: PEER_SNAPSHOT_RESPONSE_MS,
      idleMs: readTimeoutMs,
      writeMs: PEER_SNAPSHOT_STALL_MS,
    },
    action: "post",
    source: "sendMsgSnap",
  });
  metrics.snapshotsSending--;
  if (hasArrived) {
    metrics.snapshotsSent++;
    metrics.sentBytes += wireSize;
    metrics.snapshotSendSeconds.observe((clock.monotonicMs() - startMs) / 1000);
  } else {
    metrics.snapshotsFailed++;
    metrics.sentFailures++;
  }
  return hasArrived;
}

/**
 * Whether the peer accepts compressed snapshots. It is asked every time, since it may have restarted as another
 * program.
 */
async function decompresses(context: PeerContext, { picked }: UrlPicker): Promise<boolean> {
  if (picked === undefined) return false;
  const { client, connectTimeoutMs: connectMs, readTimeoutMs: waitMs } = context;
  const patience = { connectMs, responseMs: waitMs, idleMs: waitMs, writeMs: waitMs };
  const headers = [[SNAPSHOT_ENCODING_FIELD, SNAPSHOT_ENCODING]] as const;
  try {
    const response = await client.collect(
      picked,
      { method: "GET", path: PROBING_PATH, headers, patience },
      PEER_REPLY_SIZE_MAX,
    );
    return fieldValue(response.headers, SNAPSHOT_ENCODING_FIELD) === SNAPSHOT_ENCODING;
  } catch (error) {
    if (!(error instanceof HttpError)) throw error;
    // If the peer is unreachable, the post reports it.
    return false;
  }
}

function headOf(message: Message): Uint8Array {
  const writer = new WireWriter();
  writeSnapshotHead(writer, message);
  return writer.finish();
}

/** Returns a request body with the message, followed by the database, which is compressed as it is sent. */
function compressedBody(message: Message, view: SnapshotView, compression: BackgroundCompression): HttpBodySource {
  const pieces = compressedFrames(view, compression);
  let rest = headOf(message);
  return {
    size: undefined,
    async read(target) {
      if (rest.length === 0) {
        const { done, value } = await pieces.next();
        if (done) return 0;
        rest = value;
      }
      const part = rest.subarray(0, target.length);
      target.set(part);
      rest = rest.subarray(part.length);
      return part.length;
    },
  };
}

/** Returns a request body with the message, followed by the uncompressed database. */
function plainBody(message: Message, view: SnapshotView): HttpBodySource {
  const head = headOf(message);
  return {
    size: head.length + view.size,
    async read(target, position) {
      if (position >= head.length) return await view.read(target, position - head.length);
      const part = head.subarray(position, position + target.length);
      target.set(part);
      return part.length;
    },
  };
}
