/** The two streams that lead from a member to a peer. */

import type { WireWriter } from "../../base/varint.ts";
import type { Message } from "../raft/mod.ts";
import {
  AppendStreamDecoder,
  AppendStreamEncoder,
  MessageStreamDecoder,
  writeFramedMessage,
  writeLinkHeartbeat,
} from "./codec/mod.ts";

/**
 * With this ALPN protocol, a member announces a connection for a stream of appends, which either side may leave to
 * another thread. It offers "http/1.1" too, and no server selects this one (frozen: on the wire).
 */
export const ENTRIES_PROTOCOL = "keelson-entries";

export interface StreamEncoder {
  write(writer: WireWriter, message: Message): void;
  writeLinkHeartbeat(writer: WireWriter): void;
}

export interface StreamDecoder {
  readonly isAtBoundary: boolean;
  /** Decodes the next chunk of the stream and delivers the messages that it completes. Throws CodecError. */
  push(chunk: Uint8Array): void;
}

export interface StreamKind {
  /** The name in etcd's logs. */
  readonly name: string;
  /** The URL path of the stream. The member that opens the stream appends its own ID. */
  readonly path: string;
  /** The client of the peer's context that opens the stream. */
  readonly client: "client" | "entriesClient";
  /** Makes the encoder of a new stream. */
  encoder(): StreamEncoder;
  decoder(memberId: bigint, peerId: bigint, receive: (message: Message) => void): StreamDecoder;
}

const messageEncoder: StreamEncoder = { write: writeFramedMessage, writeLinkHeartbeat };

export const MESSAGE_STREAM: StreamKind = {
  name: "stream Message",
  path: "/raft/stream/message/",
  client: "client",
  encoder: () => messageEncoder,
  decoder: (_memberId, _peerId, receive) => new MessageStreamDecoder(receive),
};

export const APPEND_STREAM: StreamKind = {
  name: "stream MsgApp v2",
  path: "/raft/stream/msgapp/",
  client: "entriesClient",
  encoder: () => new AppendStreamEncoder(),
  decoder: (memberId, peerId, receive) => new AppendStreamDecoder(memberId, peerId, receive),
};

export const STREAM_KINDS: readonly StreamKind[] = [MESSAGE_STREAM, APPEND_STREAM];
