/** A stream omits what its reader knows from earlier messages. A new stream has a new reader, which knows nothing. */
import { expect, test } from "bun:test";
import { concatBytes, EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { WireWriter } from "../../../src/base/varint.ts";
import type { HttpExchange } from "../../../src/io/net.ts";
import { silentLogger } from "../../../src/io/log.ts";
import type { PeerContext } from "../../../src/cluster/peer/context.ts";
import type { Link } from "../../../src/cluster/peer/link.ts";
import type { PeerMetrics } from "../../../src/cluster/peer/peer_statistics.ts";
import type { PeerStatus } from "../../../src/cluster/peer/peer_status.ts";
import { APPEND_STREAM } from "../../../src/cluster/peer/stream_kind.ts";
import { StreamWriter } from "../../../src/cluster/peer/stream_writer.ts";
import { EntryType, type Message, MessageType, newMessage } from "../../../src/cluster/raft/mod.ts";

const LOCAL = 1n;
const REMOTE = 2n;

/** An append of the entry at `index`, which follows the previous entry. */
function append(index: number): Message {
  const message = newMessage(MessageType.APPEND, REMOTE);
  message.from = LOCAL;
  message.term = message.logTerm = 3;
  message.index = index - 1;
  message.entries = [{ term: 3, index, type: EntryType.NORMAL, data: EMPTY_BYTES }];
  return message;
}

test("each stream can be read from its own beginning", () => {
  const context = {
    clock: { every: () => ({ cancel() {} }) },
    log: silentLogger,
    handler: { reportUnreachable() {} },
    identity: { id: LOCAL },
    writer: new WireWriter(),
    readTimeoutMs: 5000,
  } as unknown as PeerContext;
  const status = { streamOpened() {}, streamClosed() {} } as unknown as PeerStatus;
  const writer = new StreamWriter(
    { context, peerId: REMOTE, status, metrics: { sentBytes: 0 } as PeerMetrics } as Link,
    APPEND_STREAM,
  );
  /** The indexes that the reader of a new stream is given. */
  const sendOnNewStream = (...indexes: number[]): number[] => {
    const sent: Uint8Array[] = [];
    const exchange = {
      headers: [],
      pendingSize: 0,
      onAbort() {},
      end() {},
      write: (bytes: Uint8Array) => sent.push(bytes.slice()),
    };
    writer.attach(exchange as unknown as HttpExchange);
    for (const index of indexes) writer.send(append(index));
    const read: number[] = [];
    const decoder = APPEND_STREAM.decoder(REMOTE, LOCAL, ({ index }) => read.push(index + 1));
    decoder.push(concatBytes(sent));
    return read;
  };
  expect(sendOnNewStream(7, 8)).toEqual([7, 8]);
  expect(sendOnNewStream(9, 10)).toEqual([9, 10]);
});
