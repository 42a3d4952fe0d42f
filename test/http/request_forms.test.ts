/** The interop cases `request_forms` and `request_form_pairs` compare these forms, and all their pairs, with etcd. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "node:net";
import type { ByteStream, ByteStreamListener } from "../../src/io/net.ts";
import { until } from "../harness/until.ts";
import { appOf, http1Of, RawConnection, startServer, type TestServer } from "./support.ts";
import {
  CALLS,
  CONNECT,
  differences,
  GATEWAY,
  GRPC_WEB,
  outcomeOf,
  plainOutcomes,
  seed,
  type Target,
  WRITES,
} from "./request_forms/calls.ts";
import { HTTP1 } from "./request_forms/http1.ts";
import { HTTP2 } from "./request_forms/http2.ts";

/** One call with a single response, and one with a stream. */
const SAMPLE = CALLS.filter(({ name }) => name === "false transaction" || name === "watch");

let server: TestServer;
let target: Target;

beforeAll(async () => {
  server = await startServer();
  target = { url: server.url, connect: () => connect({ port: server.port, host: "127.0.0.1", allowHalfOpen: true }) };
  await seed(server.url);
});
afterAll(() => server.stop());

for (const protocol of [GATEWAY, CONNECT, GRPC_WEB]) {
  for (const { plain, alone, broken } of [HTTP1, HTTP2]) {
    test(`${protocol.name} over ${plain.name}: every form of a call has the outcome of the plain one`, async () => {
      expect(await differences(target, protocol, SAMPLE, alone, plainOutcomes(target, protocol, HTTP1.plain))).toEqual(
        [],
      );
    });

    test(`${protocol.name} over ${plain.name}: a request whose body is not whole is not executed`, async () => {
      await Promise.all(broken.flatMap((form) =>
        WRITES.map(async (call) => {
          const { status, said, stored } = await outcomeOf(target, protocol, call, form);
          const isSuccess = status === "200" && said.startsWith("[{");
          expect([form.name, isSuccess, stored]).toEqual([form.name, false, ""]);
        })
      ));
    });
  }
}

test("a declined upgrade offer changes nothing for its request, or for the next one on the connection", async () => {
  const forms = HTTP1.pairs.filter(({ name }) => name.includes("an offer of h2c"));
  expect(await differences(target, GATEWAY, WRITES, forms, plainOutcomes(target, GATEWAY, HTTP1.plain))).toEqual([]);
});

test("a body that is not read stays with its client, and the connection serves the next request afterwards", async () => {
  const size = 1 << 20;
  const piece = new Uint8Array(16 * 1024);
  const mayRead = Promise.withResolvers<void>();
  const sizes: number[] = [];
  const http1 = http1Of(appOf(async ({ req }) => {
    await mayRead.promise;
    sizes.push((await req.arrayBuffer()).byteLength);
    return new Response("");
  }));
  let listener!: ByteStreamListener;
  let isPaused = false;
  let sentSize = 0;
  const stream: ByteStream = {
    remoteAddress: "127.0.0.1:1",
    listen: (given) => listener = given,
    write: () => true,
    end() {},
    destroy: () => queueMicrotask(() => listener.onClose()),
    pause: () => isPaused = true,
    resume: () => isPaused = false,
  };
  const head = (size: number) => Buffer.from(`POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${size}\r\n\r\n`);
  const sendFor = async (turns: number) => {
    for (; turns > 0 && sentSize < size; turns--) {
      await new Promise((resolve) => setImmediate(resolve));
      if (isPaused) continue;
      sentSize += piece.length;
      listener.onData(piece);
    }
  };
  http1.serve(stream, head(size));
  await sendFor(2000);
  expect(sentSize).toBeLessThan(size / 4);
  mayRead.resolve();
  await sendFor(Infinity);
  await until(() => sizes.length === 1, "the first request");
  listener.onData(head(0));
  await until(() => sizes.length === 2, "the second request");
  expect(sizes).toEqual([size, 0]);
  await http1.stop(0);
});

test("the rest of a refused body is dropped, and the connection serves the next request", async () => {
  const connection = new RawConnection(server.port);
  const body = "]".repeat(1 << 20);
  connection.send(`POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  connection.send("GET /version HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  expect(await connection.closed()).toMatch(/^HTTP\/1.1 400 [^]*HTTP\/1.1 200 /);
});

test("a header block may come in any number of frames", async () => {
  const forms = HTTP2.pairs.filter(({ name }) => name.endsWith("a long field + CONTINUATION"));
  expect(forms).toHaveLength(1);
  expect(await differences(target, GATEWAY, WRITES, forms, plainOutcomes(target, GATEWAY, HTTP1.plain))).toEqual([]);
});
