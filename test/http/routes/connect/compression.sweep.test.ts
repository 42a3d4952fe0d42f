/** Responses of every size are compressed alike, whether they are converted at once or in pieces. */
import { afterAll, describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { connect, type IncomingHttpHeaders } from "node:http2";
import { gunzipSync } from "node:zlib";
import { create, type DescMethod, fromBinary, toBinary, toJsonString } from "@bufbuild/protobuf";
import { encodeEnvelope } from "@connectrpc/connect/protocol";
import { concatBytes, utf8 } from "../../../../src/base/bytes.ts";
import { KV } from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch } from "../../../../src/gen/keelson/v1/watch_pb.ts";
import { protocolOf } from "../../../../src/http/routes/connect/protocols.ts";
import { envelopeFormat } from "../../../../src/http/routes/connect/stream_format.ts";
import { ConversionRoom, gzipPieces, gzipWithSize, messagePieces } from "../../../../src/http/call/mod.ts";
import { sharedPieces } from "../../../../src/http/call/shared_pieces.ts";
import { Budget, Reservation } from "../../../../src/transport/admission/mod.ts";
import { type MessageBody, pathOf } from "../../../../src/transport/rpc/call/mod.ts";
import { RING_SIZE } from "../../../harness/relay.ts";
import { until } from "../../../harness/until.ts";
import { RawConnection, startDoors } from "../../support.ts";

const { range } = KV.method;
const { watch } = Watch.method;

/** Makes its reader wait at other places in each pass, as a body on disk or on another thread does. */
class Body implements MessageBody {
  readonly bytes: Uint8Array;
  readonly size: number;
  readonly rewind: (() => void) | undefined;
  position = 0;
  closeCount = 0;
  #readCount = 0;

  constructor(bytes: Uint8Array, method: DescMethod) {
    this.bytes = bytes;
    this.size = bytes.length;
    this.rewind = method === watch ? () => this.position = 0 : undefined;
  }

  read(target: Uint8Array): number {
    if (++this.#readCount % 7 === 0) return 0;
    const part = this.bytes.subarray(this.position, this.position + Math.min(target.length, 9000 + this.#readCount));
    target.set(part);
    this.position += part.length;
    return part.length;
  }

  whenReadable(): Promise<void> {
    return Promise.resolve();
  }

  close(): void {
    this.closeCount++;
  }
}

function bodyWith(method: DescMethod, value: Uint8Array): Body {
  const fields = method === range
    ? { kvs: [{ value }] }
    : { message: { case: "response", value: { events: [{ kv: { value } }] } } };
  return new Body(toBinary(method.output, create(method.output, fields)), method);
}

let body: Body;
const server = await startDoors([
  { kind: "unary", path: pathOf(range), handle: (call) => call.replyBody(body) },
  { kind: "server_streaming", path: pathOf(watch), handle: (call) => (call.sendBody(body), call.end()) },
]);
const session = connect(server.url);
afterAll(() => (session.destroy(), server.stop()));

const WEB_TYPES = ["grpc-web+proto", "grpc-web+json", "grpc-web-text+proto"];
type Form = [name: string, type: string, method: DescMethod];
const FORMS = [
  ...["proto", "json", ...WEB_TYPES].map((type): Form => [range.name, type, range]),
  ...["connect+proto", "connect+json", ...WEB_TYPES].map((type): Form => [watch.name, type, watch]),
];

describe.each(FORMS)("%s as %s", (_, type, method) => {
  const isJson = type.endsWith("json");
  const isText = type.includes("text");
  const isWeb = type.startsWith("grpc");
  const hasEnvelopes = type.includes("+");
  const prefix = isWeb ? "grpc-" : hasEnvelopes ? "connect-" : "";

  function open(accepted: string) {
    const message = utf8(isJson ? "{}" : "");
    const bytes = Buffer.from(hasEnvelopes ? encodeEnvelope(0, message) : message);
    return session.request({
      ":method": "POST",
      ":path": pathOf(method),
      "content-type": `application/${type}`,
      [`${prefix}accept-encoding`]: accepted,
    }).end(isText ? bytes.toString("base64") : bytes);
  }

  async function receive(accepted: string): Promise<{ data: Buffer; isCompressed: boolean }> {
    const stream = open(accepted);
    const headers = await new Promise<IncomingHttpHeaders>((resolve) => stream.on("response", resolve));
    expect(headers["content-type"]).toBe(`application/${type}`);
    let bytes = Buffer.concat(await stream.toArray());
    if (isText) bytes = Buffer.concat(String(bytes).split("=").map((text) => Buffer.from(text, "base64")));
    const isGzip = headers[isWeb ? "grpc-encoding" : `${prefix}content-encoding`] === "gzip";
    if (type === "proto") expect(Number(headers["content-length"])).toBe(bytes.length);
    if (!hasEnvelopes) return { data: bytes, isCompressed: isGzip };
    expect(isGzip).toBe(accepted === "gzip");
    const end = 5 + bytes.readUInt32BE(1);
    expect(String(bytes.subarray(end + 5))).toBe(isWeb ? "grpc-status: 0\r\n" : "{}");
    return { data: bytes.subarray(5, end), isCompressed: bytes[0] === 1 };
  }

  test.each([100, 5000, 100_000, 400_000])("%d bytes are compressed if the client accepts that", async (size) => {
    for (const accepted of ["gzip", "identity"]) {
      body = bodyWith(method, Buffer.alloc(size, "a value "));
      const { data, isCompressed } = await receive(accepted);
      expect(isCompressed).toBe(accepted === "gzip" && size > 1024);
      if (isCompressed) expect(data.length).toBeLessThan(size / 10);
      const expected = isJson ? utf8(toJsonString(method.output, fromBinary(method.output, body.bytes))) : body.bytes;
      expect((isCompressed ? gunzipSync(data) : data).equals(expected)).toBe(true);
      await until(() => body.closeCount === 1 && server.budget.used < 20_000);
    }
  });

  test.each([1_070_000, 1_100_000, 1_600_000])("%d bytes that do not compress arrive whole", async (size) => {
    body = bodyWith(method, randomBytes(size));
    const expected = isJson ? utf8(toJsonString(method.output, fromBinary(method.output, body.bytes))) : body.bytes;
    expect(gunzipSync((await receive("gzip")).data).equals(expected)).toBe(true);
  });

  // A unary envelope of JSON is converted to its end first, and counts in the budget as a whole.
  if (method === range && isWeb && isJson) return;
  test("a client that does not read holds a few pieces, and nothing once it has left", async () => {
    body = bodyWith(method, randomBytes(6_000_000));
    const stream = open("gzip").on("error", () => {});
    await until(() => stream.read(1000) !== null);
    const { position } = body;
    const { used } = server.budget;
    stream.destroy();
    expect(position).toBeLessThan(body.size);
    // Unary protobuf is compressed up to 1 MiB ahead, and a front thread also holds two pieces of its relay.
    const aheadSize = method === range && !isJson ? 1 << 20 : 0;
    expect(used).toBeLessThan(RING_SIZE === undefined ? aheadSize + (1 << 20) : body.size / 2);
    await until(() => body.closeCount === 1 && server.budget.used < 20_000);
  });
});

test("large protobuf is compressed for gRPC-Web without being held whole", async () => {
  body = bodyWith(range, new Uint8Array(17 << 20));
  const headers = { "content-type": "application/grpc-web+proto", "grpc-accept-encoding": "gzip" };
  const response = await fetch(server.url + pathOf(range), { method: "POST", headers, body: new Uint8Array(5) });
  const bytes = Buffer.from(await response.bytes());
  expect(gunzipSync(bytes.subarray(5, 5 + bytes.readUInt32BE(1))).length).toBe(body.size);
  expect(bytes.length).toBeLessThan(body.size / 10);
  expect(server.budget.peak).toBeLessThan(body.size / 2);
});

test("compressing for slow readers leaves most of the memory in transit to other calls", async () => {
  const budget = new Budget(32 << 20);
  const message = randomBytes(2 << 20);
  const request = { wait: async () => {}, isOver: false };
  for (let i = 0; i < 15; i++) {
    const room = new ConversionRoom(budget.share(`10.0.0.${i}:1`), pathOf(range));
    await gzipWithSize(message, room, request);
  }
  expect(budget.used).toBeWithin(1 << 20, budget.transitPool.limit / 3);
});

test.each([0, 1, 999, 1000, 3000, 3001])("gzip of %d bytes does not depend on where its input is cut", (size) => {
  const bytes = randomBytes(size);
  const [first, second] = [7, 2500].map((pieceSize) =>
    concatBytes([...gzipPieces(messagePieces(bytes, pieceSize), 1000)].filter((piece) => piece instanceof Uint8Array))
  );
  expect(first).toEqual(second);
  expect(gunzipSync(first)).toEqual(bytes);
});

describe.each([false, true])("a large compressed event (JSON: %p)", (isJson) => {
  const format = envelopeFormat(
    watch.output,
    protocolOf(`application/connect+${isJson ? "json" : "proto"}`, true)!,
    true,
  );

  test("is read a little in each step, however well it compresses", () => {
    const event = bodyWith(watch, new Uint8Array(1 << 20));
    let position = 0;
    for (const _ of format.pieces(event)) {
      expect(event.position - position).toBeLessThanOrEqual(32 * 1024);
      position = event.position;
    }
  });

  test("is encoded once for the watchers beyond the first few", () => {
    const shared: Uint8Array[] = [];
    const room = new Reservation(new Budget().share("client"));
    for (let watcher = 0; watcher < 30; watcher++) {
      Array.from(sharedPieces(format, bodyWith(watch, new Uint8Array(300_000)), room, (bytes) => shared.push(bytes)));
    }
    room.end();
    expect([shared.length, new Set(shared).size, shared[0][0]]).toEqual([21, 1, 1]);
  });
});

test.each([pathOf(range), "/v3/kv/range"])("large JSON from %s has a length for HTTP/1.0", async (path) => {
  body = bodyWith(range, randomBytes(1_000_000));
  const connection = new RawConnection(server.port);
  connection.send(`POST ${path} HTTP/1.0\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}`);
  const [head, json] = (await connection.until(() => false)).split("\r\n\r\n");
  expect(head).toContain(`content-length: ${json.length}\r\n`);
  expect(Buffer.from(JSON.parse(json).kvs[0].value, "base64").length).toBe(1_000_000);
  await until(() => server.budget.used === 0);
});
