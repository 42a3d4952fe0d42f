import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { BackgroundCompression } from "../../../io/compression.ts";
import type { HttpExchange, HttpField } from "../../../io/net.ts";
import { idText } from "../../membership/mod.ts";
import type { Message } from "../../raft/mod.ts";
import { isCredible } from "../identity.ts";
import { SnapshotBodyDecoder } from "../codec/mod.ts";
import type { PeerContext } from "../context.ts";
import { reply, replyText } from "../reply.ts";
import { decompressedBlocks } from "./encoding.ts";
import { SnapshotPieces } from "./pieces.ts";

export interface SnapshotRequest {
  readonly context: PeerContext;
  readonly exchange: HttpExchange;
  readonly sender: bigint;
  /** Undefined if the database is not compressed. */
  readonly compression: BackgroundCompression | undefined;
  /** Header fields of the response. */
  readonly fields: readonly HttpField[];
  /** Checks the message's recipient. If it returns false, it has already sent the error response. */
  readonly isForThisMember: (message: Message) => boolean;
}

/** Passes a snapshot that a peer posts on to the member, and responds with the result. */
export function receiveSnapshot(request: SnapshotRequest): void {
  const { context, exchange, sender, fields } = request;
  const metrics = context.statistics.of(sender);
  const decoder = new SnapshotBodyDecoder();
  const pieces = new SnapshotPieces(exchange);
  let isBegun = false;

  const refuse = (status: number, text: string): void => {
    metrics.snapshotReceiveFailures++;
    context.complaints.warn(idText(sender), text, { "remote-snapshot-sender-id": idText(sender) });
    replyText(exchange, status, text, fields);
  };
  const begin = (message: Message): void => {
    if (!request.isForThisMember(message)) return void metrics.snapshotReceiveFailures++;
    if (!isCredible(message, context.identity.id, sender)) return refuse(400, "error processing raft message");
    void take(request, message, pieces);
  };

  exchange.onData((chunk) => {
    if (exchange.isClosed) return;
    metrics.snapshotWireBytesReceived += chunk.length;
    let piece: Uint8Array;
    try {
      piece = decoder.push(chunk);
    } catch (error) {
      return refuse(400, `failed to decode raft message (${(error as Error).message})`);
    }
    if (decoder.message !== undefined && !isBegun) {
      isBegun = true;
      begin(decoder.message);
    }
    pieces.push(piece);
  });
  exchange.onEnd(() => {
    if (!isBegun && !exchange.isClosed) refuse(400, "failed to decode raft message (unexpected EOF)");
    pieces.end();
  });
  exchange.onAbort(() => pieces.fail(new Error("the connection was lost")));
}

async function take(
  { context, exchange, sender, compression, fields }: SnapshotRequest,
  message: Message,
  pieces: SnapshotPieces,
): Promise<void> {
  const { clock, handler, statistics } = context;
  const metrics = statistics.of(sender);
  const startMs = clock.monotonicMs();
  metrics.snapshotsReceiving++;
  try {
    await handler.receiveSnapshot(
      message,
      compression === undefined ? pieces : decompressedBlocks(pieces, compression),
    );
    metrics.snapshotsReceived++;
    metrics.receivedBytes += pieces.size;
    metrics.snapshotReceiveSeconds.observe((clock.monotonicMs() - startMs) / 1000);
    reply(exchange, 204, "", EMPTY_BYTES, fields);
  } catch (error) {
    metrics.snapshotReceiveFailures++;
    const reason = error as Error;
    // The rest of the body is dropped.
    pieces.fail(reason);
    replyText(exchange, 500, `failed to save KV snapshot (${reason.message})`, fields);
  } finally {
    metrics.snapshotsReceiving--;
  }
}
