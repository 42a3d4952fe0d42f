/** Thousands of connections each send a part of a request. The member's memory stays within its limit, and it serves a user. */
import { Buffer } from "node:buffer";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Authority } from "../../harness/certificates.ts";
import { expectFailure } from "../../harness/known_faults.ts";
import { delay, until } from "../../harness/until.ts";
import { Bystander } from "../bystander_process.ts";
import { type Case, check, type Context, megabytes } from "../context.ts";
import { together } from "../sockets.ts";

const BUDGET = 16 << 20;
/** What docs/sizing.md states for a connection, by protocol. */
const CONNECTION_SIZES = { http1: 13 << 10, http2: 20_000 };
const TLS_SIZE = 7 << 10;
const CONNECTION_COUNT = 10_000;
/** The known limit states the first number. The second is well above the address's share. */
const HARMLESS_UPLOAD_COUNT = 250;
const HARMFUL_UPLOAD_COUNT = 1000;

const PUT = "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\n";
const SIZED_PUT = `${PUT}Content-Length: 1000000\r\n\r\n`;
const LONG_FIELD = `x: ${"a".repeat(60_000)}`;
const FULL_FRAME = "a".repeat(16_384);
const PREFACE = `PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n${frame(4, 0, 0, "")}`;

/** The start of a put of about 1 MB, within the stream's window. */
const LARGE_START = frame(0, 0, 1, `\0\0\x0f\0\0${FULL_FRAME.slice(5)}`).repeat(3);

const SHAPES = {
  "uploads": SIZED_PUT + "a".repeat(200_000),
  "heads": PUT + LONG_FIELD,
  "uploads without a body": SIZED_PUT,
  "trailers": `${PUT}Transfer-Encoding: chunked\r\n\r\n0\r\n${LONG_FIELD}`,
  "HTTP/2 frames": PREFACE + frame(1, 0, 1, FULL_FRAME).slice(0, -1),
  "HTTP/2 heads": PREFACE + frame(1, 0, 1, FULL_FRAME) + frame(9, 0, 1, FULL_FRAME).repeat(3),
  "gRPC uploads": http2Head("application/grpc") + LARGE_START,
  "Connect uploads": http2Head("application/proto") + LARGE_START,
  "Connect uploads of two bytes": http2Head("application/proto") + frame(0, 0, 1, "\0\0"),
};
type Shape = keyof typeof SHAPES;
const USER_ADDRESS = "127.0.0.1";

export const unfinishedRequests: Case = {
  name: "unfinished_requests",
  about: "10,000 unfinished uploads or heads stay within the memory limit, and a user at their address is served",
  isTimed: true,
  async run(context) {
    const rows = [["uploads", "https"], ["heads", "http"], ["gRPC uploads", "http"]] as const;
    const results: string[] = [];
    for (const [shape, scheme] of rows) results.push(await flood(context, shape, scheme));
    return results.join("; ");
  },
};

export const unfinishedShapes: Case = {
  name: "unfinished_shapes",
  about: "the memory limit holds, and a user is served, for every kind of unfinished input, with and without TLS",
  release: "takes minutes",
  isTimed: true,
  async run(context) {
    const results: string[] = [];
    // `unfinished_one_address` sends the Connect uploads from the user's address.
    for (const scheme of ["http", "https"] as const) {
      for (const shape of Object.keys(SHAPES) as Shape[]) {
        results.push(await flood(context, shape, scheme, shape.startsWith("Connect") ? { from: "127.0.0.2" } : {}));
      }
    }
    return results.join("; ");
  },
};

export const unfinishedOneAddress: Case = {
  name: "unfinished_one_address",
  about: "a user is served beside unfinished Connect uploads from its own address",
  isTimed: true,
  async run(context) {
    // The member holds too little of these uploads to close their connections, so they stay open.
    const send = (count: number) => flood(context, "Connect uploads of two bytes", "http", { count });
    // This is the ceiling of the expected failure.
    await send(HARMLESS_UPLOAD_COUNT);
    const symptom = /too many requests at once|reset with code 7/;
    return await expectFailure("Many stalled uploads from one address", symptom, () => send(HARMFUL_UPLOAD_COUNT));
  },
};

async function flood(
  context: Context,
  shape: Shape,
  scheme: "http" | "https",
  { from = USER_ADDRESS, count = CONNECTION_COUNT } = {},
): Promise<string> {
  const [userPort, port] = [context.takePort(), context.takePort()];
  const isSecure = scheme === "https";
  const urls = `http://127.0.0.1:${userPort},${scheme}://127.0.0.1:${port}`;
  const flags = [`--listen-client-urls=${urls}`, `--advertise-client-urls=${urls}`, "--http-keys"];
  const { certificate, key } = await (await Authority.create("ca")).issue("server", { names: ["127.0.0.1"] });
  for (const [flag, content] of [["cert-file", certificate], ["key-file", key]]) {
    writeFileSync(join(context.directory, flag), content);
    flags.push(`--${flag}=${join(context.directory, flag)}`);
  }
  const server = context.server({ port: userPort, flags: [...flags, `--max-buffered-bytes=${BUDGET}`] });
  await server.start();
  const bystander = await Bystander.start(context, userPort);
  server.resetMemoryPeak();
  const before = server.memory().now;
  const sockets: Bun.Socket[] = [];
  const bytes = Buffer.from(SHAPES[shape], "latin1");
  const closeAll = () => sockets.splice(0).forEach((socket) => socket.terminate());
  context.onEnd(closeAll);
  await together(count, async () => void sockets.push(await send(from, port, isSecure, bytes)), 100);
  await delay(1000);
  await server.put("a", "a new connection");
  const longestMs = await bystander.longestMs();
  const growth = server.memory().peak - before;
  bystander.stop();
  const counted = (await server.metrics())["keelson_buffered_peak_bytes"]!;
  closeAll();
  await until(async () => (await server.metrics())["keelson_buffered_bytes"]! < 100_000, "the memory is released");
  await server.stop("SIGKILL");

  const connectionSize = CONNECTION_SIZES[SHAPES[shape].startsWith(PREFACE) ? "http2" : "http1"];
  const growthMax = BUDGET + count * (connectionSize + (isSecure ? TLS_SIZE : 0));
  const result = `${shape} over ${scheme}: grew by ${megabytes(growth)} of ${megabytes(growthMax)}, ` +
    `counted ${megabytes(counted)}, longest call ${longestMs} ms`;
  // The growth includes garbage, which varies between runs. Uncounted input would take several times as much.
  check(growth <= 1.5 * growthMax && counted > BUDGET / 4 && counted < 1.5 * BUDGET, result);
  return result;
}

/** Writes as much as the socket takes at once, and keeps the connection open whatever the member responds. */
function send(localAddress: string, port: number, isSecure: boolean, bytes: Uint8Array): Promise<Bun.Socket> {
  return new Promise((resolve, reject) => {
    const begin = (socket: Bun.Socket) => (socket.write(bytes), resolve(socket));
    const socket = { [isSecure ? "handshake" : "open"]: begin, data() {}, end() {}, error() {}, close: resolve };
    const tls = isSecure && { rejectUnauthorized: false };
    // Bun understands `localAddress`, but its types do not list it.
    const addresses = { hostname: "127.0.0.1", port, localAddress };
    Bun.connect({ ...addresses, tls, allowHalfOpen: true, socket }).catch(reject);
  });
}

function frame(type: number, flags: number, id: number, payload: string): string {
  return String.fromCharCode(0, payload.length >> 8, payload.length & 255, type, flags, 0, 0, 0, id) + payload;
}

/** The headers of a put of about 1 MB. */
function http2Head(contentType: string): string {
  const fields = [
    [":method", "POST"],
    [":scheme", "http"],
    [":authority", "localhost"],
    [":path", "/etcdserverpb.KV/Put"],
    ["content-type", contentType],
    ["content-length", String(0xf0000 + 5)],
  ];
  const block = fields.map((field) => `\0${field.map((text) => String.fromCharCode(text.length) + text).join("")}`);
  return PREFACE + frame(1, 4, 1, block.join(""));
}
