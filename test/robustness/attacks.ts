/** What hostile, broken and unlucky clients send. Each attack ends by itself, or closes what it opened. */
import { gzipSync } from "node:zlib";
import { concatBytes } from "../../src/base/bytes.ts";
import { KV, RangeRequestSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { LeaseKeepAliveRequestSchema } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { CLIENT_PREFACE, Flag, FrameType } from "../../src/transport/rpc/common/mod.ts";
import { delay, within } from "../harness/until.ts";
import { bytes, encode, pathOf } from "../processes/client.ts";
import { Connection, frame, headerBlock, requestFields, uint32 } from "../processes/connection.ts";
import { check, type Random } from "./context.ts";
import { HTTP_ATTACKS } from "./http_attacks.ts";
import { rawSocket, together } from "./sockets.ts";

export interface Attack {
  readonly name: string;
  run(port: number, random: Random): Promise<void>;
}

const RESOURCE_EXHAUSTED = 8;
const RANGE_PATH = pathOf(KV.method.range);
const RANGE = encode(RangeRequestSchema, { key: bytes("any") });
const GRPC: [string, string][] = [["content-type", "application/grpc"], ["te", "trailers"]];
const REQUEST_BLOCK = headerBlock(requestFields(RANGE_PATH, GRPC));
const PREFACE = concatBytes([CLIENT_PREFACE, frame(FrameType.SETTINGS, 0, 0)]);

export const ATTACKS: Attack[] = [
  {
    name: "SETTINGS and PING from clients that do not read",
    async run(port) {
      const burst = concatBytes(
        Array.from(
          { length: 1000 },
          () => concatBytes([frame(FrameType.SETTINGS, 0, 0), frame(FrameType.PING, 0, 0, new Uint8Array(8))]),
        ),
      );
      await together(20, async () => {
        const connection = await Connection.open(port);
        connection.stopReading();
        for (let i = 0; i < 20; i++) connection.send(burst);
        await delay(500);
        connection.close();
      });
    },
  },
  {
    name: "HPACK bombs",
    async run(port) {
      // One field of 4000 bytes goes into the table, then each byte of the block refers to it.
      const field = concatBytes([
        Uint8Array.of(0x40, 1, 0x61, 127, ...varint(4000 - 127)),
        new Uint8Array(4000).fill(0x62),
      ]);
      const bomb = new Uint8Array(12_000).fill(0x80 | 62);
      await together(10, async () => {
        const connection = await Connection.open(port);
        connection.send(frame(FrameType.HEADERS, Flag.END_HEADERS, 1, concatBytes([REQUEST_BLOCK, field])));
        for (let id = 3; id < 103; id += 2) {
          connection.send(frame(FrameType.HEADERS, Flag.END_HEADERS, id, concatBytes([REQUEST_BLOCK, bomb])));
        }
        await Promise.race([connection.closed, delay(300)]);
        connection.close();
      });
    },
  },
  {
    name: "messages announced large, on thousands of streams that stall",
    async run(port) {
      const head = concatBytes([Uint8Array.of(0), uint32(2_000_000), Uint8Array.of(10)]);
      await together(5, async () => {
        const connection = await Connection.open(port);
        for (let i = 0; i < 1000; i++) connection.open(RANGE_PATH).sendBytes(head, false);
        await connection.flushed();
        await delay(300);
        connection.close();
      });
    },
  },
  {
    name: "calls that are opened by the ten thousand and never made",
    async run(port) {
      await together(4, async () => {
        const connection = await Connection.open(port);
        for (let i = 0; i < 100_000 && !connection.isClosed;) {
          const parts: Uint8Array[] = [];
          for (const end = i + 1000; i < end; i++) {
            parts.push(frame(FrameType.HEADERS, Flag.END_HEADERS, connection.takeId(), REQUEST_BLOCK));
          }
          connection.send(...parts);
          await connection.flushed();
        }
        await delay(500);
        connection.close();
      });
    },
  },
  {
    name: "requests of which the last byte never comes",
    async run(port) {
      const part = concatBytes([
        Uint8Array.of(0),
        uint32(1_500_000),
        Uint8Array.of(10, 220, 198, 91),
        new Uint8Array(1_400_000),
      ]);
      await together(8, async () => {
        const connection = await Connection.open(port);
        for (let i = 0; i < 100; i++) connection.open(RANGE_PATH).sendBytes(part, false);
        await Promise.race([connection.flushed(), delay(3000)]);
        await delay(500);
        connection.close();
      });
    },
  },
  {
    name: "gzip bombs",
    async run(port) {
      const bomb = gzipSync(new Uint8Array(200 << 20), { level: 9 });
      const message = concatBytes([Uint8Array.of(1), uint32(bomb.length), bomb]);
      await together(5, async () => {
        const connection = await Connection.open(port);
        const stream = connection.open(RANGE_PATH, [["grpc-encoding", "gzip"]]);
        stream.sendBytes(message, true);
        const { code, message: text } = await stream.done;
        check(code === RESOURCE_EXHAUSTED, `answered with code ${code}: ${text}`);
        connection.close();
      });
    },
  },
  {
    name: "JSON without end",
    async run(port) {
      const head =
        "POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n";
      const chunk = `10000\r\n${'{"key":'.repeat(9363).slice(0, 65_536)}\r\n`;
      await together(5, async () => {
        const socket = await rawSocket(port);
        socket.write(head);
        for (let i = 0; i < 400 && !socket.destroyed && !socket.writableEnded; i++) {
          socket.write(chunk);
          if (i % 16 === 0) await delay(1);
        }
        await Promise.race([new Promise((resolve) => socket.once("close", resolve)), delay(1000)]);
        socket.destroy();
      });
    },
  },
  {
    name: "half-closed and stalled streams",
    async run(port) {
      await together(10, async (i) => {
        const connection = await Connection.open(port, { streamWindow: 0, connectionWindow: 0 });
        for (let call = 0; call < 200; call++) {
          const stream = connection.open(RANGE_PATH);
          if (call % 2 === 0) stream.sendMessage(RANGE, call % 4 === 0);
        }
        await connection.flushed();
        if (i % 2 === 0) connection.halfClose();
        await delay(300);
        connection.close();
      });
    },
  },
  {
    name: "thousands of connections that vanish",
    async run(port, random) {
      await together(3000, async (i) => {
        const socket = await rawSocket(port);
        if (i % 3 !== 0) socket.write(PREFACE.subarray(0, random.below(PREFACE.length)));
        if (i % 5 === 0) {
          socket.write(concatBytes([PREFACE, frame(FrameType.HEADERS, Flag.END_HEADERS, 1, REQUEST_BLOCK)]));
        }
        if (i % 2 === 0) socket.resetAndDestroy();
        else socket.destroy();
      }, 100);
    },
  },
  {
    name: "renewals of leases by a client that does not read",
    async run(port) {
      const connection = await Connection.open(port);
      const stream = connection.open("/etcdserverpb.Lease/LeaseKeepAlive");
      let answers = 0;
      stream.onMessage = () => answers++;
      const message = encode(LeaseKeepAliveRequestSchema, { ID: 7n });
      const count = 200_000;
      connection.stopReading();
      for (let i = 0; i < count; i++) stream.sendMessage(message);
      await delay(1500);
      connection.resumeReading();
      stream.halfClose();
      const { code, message: text } = await within(60_000, stream.done);
      check(code === 0 && answers === count, `${answers} answers to ${count} renewals, code ${code}: ${text}`);
      connection.close();
    },
  },
  ...HTTP_ATTACKS,
];

/** The rest of an HPACK integer whose prefix is full. */
function varint(value: number): number[] {
  const rest: number[] = [];
  for (; value >= 128; value >>>= 7) rest.push(value & 127 | 128);
  return [...rest, value];
}
