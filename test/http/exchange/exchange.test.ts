import { afterAll, describe, expect, test } from "bun:test";
import type { Context } from "hono";
import { Budget } from "../../../src/transport/admission/budget.ts";
import { createRefusalApp } from "../../../src/http/app/mod.ts";
import { createApp, HTTP_REQUEST_COST, type HttpApp, wholeResponse } from "../../../src/http/exchange/mod.ts";
import { http2Handler } from "../../../src/http/server/engines.ts";
import { systemClock, systemNetwork } from "../../../src/io/system/mod.ts";
import { tryLater } from "../../../src/transport/rpc/call/mod.ts";
import { exchangeApplication, Http2Server } from "../../../src/transport/rpc/http2/mod.ts";
import { FrameType } from "../../../src/transport/rpc/common/mod.ts";
import { frame, makeServer, RawPeer, requestFields, uint32 } from "../../transport/rpc/peer.ts";
import { until } from "../../harness/until.ts";
import { appOf, http1Of, HTTP_VERSIONS, type RawRequest } from "../support.ts";

const REFUSAL = createRefusalApp(tryLater("TOO_MANY_HTTP_REQUESTS"), undefined);

function applicationOf(app: HttpApp) {
  return exchangeApplication(http2Handler((request) => request.tryAdmit() ? app : REFUSAL, systemClock));
}

test("the body of an answer is cancelled, though its client left before there was one", async () => {
  let isCancelled = false;
  const route = () => {
    peer.send(frame(FrameType.RST_STREAM, 0, 1, uint32(8)));
    return Promise.resolve(new Response(new ReadableStream({ cancel: () => void (isCancelled = true) })));
  };
  const application = applicationOf(appOf(route));
  const peer: RawPeer = new RawPeer(makeServer({ application }).server);
  peer.request(1, requestFields("/"), true);
  await peer.settled();
  expect(isCancelled).toBe(true);
});

test("a request counts for as long as it is served, and one for which there is no room is refused", async () => {
  let served = 0;
  const route = () => {
    served++;
    return new Promise<Response>(() => {});
  };
  const application = applicationOf(appOf(route));
  const budget = new Budget(1 << 20);
  const { server, clock } = makeServer({ application, budget });
  const peer: RawPeer = new RawPeer(server);
  for (let id = 1; id < 200; id += 2) peer.request(id, requestFields("/"), true);
  const frames = await peer.settled();
  expect(served).toBeGreaterThan(5);
  expect(served * HTTP_REQUEST_COST).toBeLessThan(1 << 20);
  const refused = frames.filter(({ type, payload }) =>
    type === FrameType.HEADERS && peer.decode(payload)[":status"] === "503"
  );
  expect(refused.length).toBe(100 - served);
  peer.stream.listener!.onClose();
  await clock.settle();
  expect(budget.used).toBe(0);
});

test("a client that expects 100 Continue gets it before it sends the body", async () => {
  const route = async ({ req }: Context) => new Response(await req.arrayBuffer());
  const application = applicationOf(appOf(route));
  const peer = new RawPeer(makeServer({ application }).server);
  const statuses = async () =>
    (await peer.settled()).filter(({ type }) => type === FrameType.HEADERS)
      .map(({ payload }) => peer.decode(payload)[":status"]);
  peer.request(1, requestFields("/", [["expect", "100-Continue"]]));
  expect(await statuses()).toEqual(["100"]);
  peer.data(1, Uint8Array.of(1), true);
  await until(async () => (await statuses()).includes("200"));
});

describe.each(HTTP_VERSIONS)("an ordinary Hono route on %s", (version, ask) => {
  let signal: AbortSignal | undefined;
  const lines = (...texts: string[]) => texts.map((text) => Buffer.from(`${text}\n`));
  const app = createApp()
    .post("/text", async (c) => c.text(await c.req.text(), 201))
    .post("/json/:name", async (c) => {
      c.header("x-result", "given");
      const { req } = c;
      return c.json([await req.json(), req.header("X-Given"), req.param("name"), req.query(), req.queries("a")]);
    })
    .get("/cookies", (c) => {
      for (const cookie of ["a=1", "b=2"]) c.header("set-cookie", cookie, { append: true });
      return c.body(null, 204);
    })
    .post("/echo", (c) => c.body(c.req.raw.body!))
    .get("/lines", (c) => c.body(streamOf(lines("one", "two"), "closed")))
    .use("/direct/copied", async (c, next) => (await next(), c.header("x-added", "yes")))
    .use("/direct/changed", async (c, next) => (await next(), c.res.headers.set("x-added", "yes")))
    .get("/direct/*", ({ env }) => wholeResponse(env, { fields: [["x-own", "yes"]], body: Buffer.from("a value") }))
    .get("/silent", (c) => (signal = c.req.raw.signal, new Promise<Response>(() => {})));
  const engine = version === "HTTP/2"
    ? new Http2Server({ application: applicationOf(app), clock: systemClock, budget: new Budget() })
    : http1Of(app);
  const listening = systemNetwork.listen({ host: "127.0.0.1", port: 0 }, {
    onStream: (stream) => engine.serve(stream, new Uint8Array(0)),
    onStreamClosed() {},
  });
  const request = async (path: string, options?: RawRequest) =>
    ask(`http://${(await listening).address}`, path, options);
  afterAll(async () => {
    (await listening).close();
    await (engine instanceof Http2Server ? engine.drain(0) : engine.stop(0));
  });

  test.each([0, 10, 100_000])("reads a text of %d characters, and returns one", async (length) => {
    const body = "é".repeat(length);
    const response = await request("/text", { method: "POST", body });
    expect([response.status, response.body === body]).toEqual([201, true]);
    expect(response.headers["content-type"]).toStartWith("text/plain");
  });

  test("reads JSON, headers, parameters and the query, and returns JSON with a header", async () => {
    const options = { method: "POST", headers: { "x-given": "yes" }, body: '{"n":1}' };
    const { headers, body } = await request("/json/a%20b?a=1&a=2&b=%C3%A9+x", options);
    expect(JSON.parse(body)).toEqual([{ n: 1 }, "yes", "a b", { a: "1", b: "é x" }, ["1", "2"]]);
    expect(headers).toMatchObject({ "content-type": "application/json", "x-result": "given" });
  });

  test.each(["copied", "changed"])("adds a header to a direct response that is %s, and keeps its body", async (how) => {
    expect(await request(`/direct/${how}`))
      .toMatchObject({ status: 200, headers: { "x-own": "yes", "x-added": "yes" }, body: "a value" });
  });

  test("sets a header twice", async () => {
    expect(await request("/cookies")).toMatchObject({ status: 204, headers: { "set-cookie": ["a=1", "b=2"] } });
  });

  test("streams a body, also that of its request", async () => {
    expect((await request("/lines")).body).toBe("one\ntwo\n");
    const body = "0123456789".repeat(30_000);
    expect((await request("/echo", { method: "POST", body })).body === body).toBe(true);
  });

  test("learns from its signal that the client has left before the response", async () => {
    const leaving = new AbortController();
    signal = undefined;
    request("/silent", { signal: leaving.signal }).catch(() => {});
    expect((await until(() => signal)).aborted).toBe(false);
    leaving.abort();
    await until(() => signal!.aborted);
  });
});

function streamOf(chunks: readonly Uint8Array[], end: "open" | "closed"): ReadableStream<Uint8Array> {
  return new ReadableStream({
    start(controller) {
      for (const chunk of chunks) controller.enqueue(chunk);
      if (end === "closed") controller.close();
    },
  });
}

test("a route's fetch request has only the first of thousands of header fields", async () => {
  let counts: number[] = [];
  const app = createApp().all("*", ({ req, env }) => {
    counts = [[...req.raw.headers].length, env.headers.size];
    return new Response(null);
  });
  const peer = new RawPeer(makeServer({ application: applicationOf(app) }).server);
  const fields = Array.from({ length: 1000 }, (_, i): [string, string] => [`x${i}`, ""]);
  peer.request(1, [...requestFields("/"), ...fields], true);
  await peer.settled();
  expect([counts[0], counts[1] >= 1000]).toEqual([128, true]);
});
