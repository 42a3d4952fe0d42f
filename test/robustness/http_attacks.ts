/** What hostile clients send in the protocols other than gRPC: HTTP/1.1, the JSON gateway, Connect and WebSockets. */
import type { Socket } from "node:net";
import { concatBytes } from "../../src/base/bytes.ts";
import { delay } from "../harness/until.ts";
import type { Attack } from "./attacks.ts";
import { bytes } from "../processes/client.ts";
import type { Random } from "./context.ts";
import { rawSocket, together } from "./sockets.ts";

const HOST = "Host: localhost\r\n";
const UPGRADE = `GET /v3/watch HTTP/1.1\r\n${HOST}Upgrade: websocket\r\nConnection: Upgrade\r\n` +
  "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
const CREATE = '{"create_request":{"key":"YQ=="}}';
const ATTACK_MS = 2000;

/** A client's frame, of at most 125 bytes; its mask is zero. */
function webSocketFrame(opcode: number, payload: string): Uint8Array {
  return concatBytes([Uint8Array.of(0x80 | opcode, 0x80 | payload.length, 0, 0, 0, 0), bytes(payload)]);
}

/** Repeats the chunk as fast as the server accepts it. */
async function pour(socket: Socket, chunk: Uint8Array): Promise<void> {
  const untilMs = performance.now() + ATTACK_MS;
  while (performance.now() < untilMs && !socket.destroyed) {
    if (socket.write(chunk)) await delay(0);
    else await delay(5);
  }
  // Without a reset, the server would first read the data in flight.
  socket.resetAndDestroy();
}

function post(path: string, type: string, body: string): string {
  return `POST ${path} HTTP/1.1\r\n${HOST}Content-Type: ${type}\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
}

const CONVERSATIONS: readonly Uint8Array[] = [
  bytes(`GET /health HTTP/1.1\r\n${HOST}\r\nGET /version HTTP/1.1\r\n${HOST}\r\n`),
  bytes(post("/v3/kv/range", "text/plain", '{"key":"YQ=="}')),
  bytes(`POST /v3/watch HTTP/1.1\r\n${HOST}Transfer-Encoding: chunked\r\n\r\n21\r\n${CREATE}\r\n0\r\nX: y\r\n\r\n`),
  bytes(post("/etcdserverpb.KV/Range", "application/json", '{"key":"YQ=="}')),
  bytes(post("/etcdserverpb.KV/Range", "application/grpc-web+proto", "\0\0\0\0\x03\x0a\x01a")),
  bytes(post("/keelson.v1.Watch/Watch", "application/connect+json", '\0\0\0\0\x1c{"creates":[{"key":"YQ=="}]}')),
  concatBytes([bytes(UPGRADE), webSocketFrame(1, CREATE), webSocketFrame(9, "a"), webSocketFrame(8, "")]),
];

/** Returns the conversation with a few bytes changed, added or removed, or truncated. */
function spoiled(conversation: Uint8Array, random: Random): Uint8Array {
  let result = conversation;
  for (let count = random.below(4); count > 0; count--) {
    const at = random.below(result.length + 1);
    const rest = [() => at, () => at + 1, () => at + random.below(9), () => result.length][random.below(4)]();
    result = concatBytes([result.subarray(0, at), random.bytes(random.below(3)), result.subarray(rest)]);
  }
  return result;
}

export const HTTP_ATTACKS: readonly Attack[] = [
  {
    name: "pings on WebSockets by clients that do not read",
    async run(port) {
      const ping = webSocketFrame(9, "p".repeat(125));
      const pings = concatBytes(Array.from({ length: 500 }, () => ping));
      await together(5, async () => {
        const socket = await rawSocket(port);
        socket.pause();
        socket.write(UPGRADE);
        await pour(socket, pings);
      });
    },
  },
  {
    name: "bodies in chunks of one byte",
    async run(port) {
      const paths = ["/v3/kv/put", "/etcdserverpb.KV/Put"];
      await together(4, async (i) => {
        const socket = await rawSocket(port);
        socket.write(
          `POST ${
            paths[i % 2]
          } HTTP/1.1\r\n${HOST}Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n`,
        );
        socket.write('1\r\n{\r\n1\r\n"\r\n');
        await pour(socket, bytes("1\r\na\r\n".repeat(5000)));
      });
    },
  },
  {
    name: "conversations with bytes changed, on every door",
    async run(port, random) {
      await together(1500, async (i) => {
        const socket = await rawSocket(port);
        const sent = spoiled(CONVERSATIONS[i % CONVERSATIONS.length], random);
        const cut = random.below(sent.length + 1);
        socket.write(sent.subarray(0, cut));
        await delay(random.below(10));
        socket.write(sent.subarray(cut));
        await delay(random.below(20));
        if (i % 2 === 0) socket.resetAndDestroy();
        else socket.destroy();
      }, 20);
    },
  },
];
