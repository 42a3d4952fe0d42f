/** What the engine does for clients and not for peers. The rest is in server.test.ts. */
import { describe, expect, test } from "bun:test";
import { bytesFromLatin1, latin1 } from "../../../src/base/bytes.ts";
import { UNREAD_MS } from "../../../src/transport/admission/mod.ts";
import { CLIENT_RULES, type Http1Exchange } from "../../../src/transport/http1/mod.ts";
import { until } from "../../harness/until.ts";
import { ClientPort, ScriptedStream } from "./support.ts";

const GET = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
const OLD_GET = "GET / HTTP/1.0\r\n\r\n";
const LARGE = "0123456789abcdef".repeat(40_000);
const LONG_AFTER_MS = 10 * CLIENT_RULES.halfCloseMs;

function reply(exchange: Http1Exchange, text: string): void {
  exchange.respond(200, [["content-length", String(text.length)]]);
  exchange.share(bytesFromLatin1(text));
  exchange.end();
}

function responseOf(text: string, fields = ""): string {
  return `HTTP/1.1 200 OK\r\ncontent-length: ${text.length}\r\n${fields}\r\n${text}`;
}

/** Responds with the path and the body. */
function echo(exchange: Http1Exchange): void {
  let text = exchange.path;
  exchange.onData((chunk) => text += latin1(chunk));
  exchange.onEnd(() => reply(exchange, text));
}

function beginStream(exchange: Http1Exchange, text: string): void {
  exchange.beginStream();
  exchange.respond(200, []);
  exchange.share(bytesFromLatin1(text));
}

/** One client, whose request waits for the test to respond. */
async function ask(request: string, window = Infinity) {
  const exchanges: Http1Exchange[] = [];
  const port = new ClientPort((exchange) => exchanges.push(exchange));
  const client = port.connect(window);
  const aborts = { count: 0 };
  client.send(request);
  await port.clock.settle();
  exchanges[0].onAbort(() => aborts.count++);
  return { ...port, client, exchanges, exchange: exchanges[0], aborts };
}

describe("a half-close", () => {
  const FRAMINGS = [
    ["a length", GET, [["content-length", String(LARGE.length)]], responseOf(LARGE)],
    [
      "chunks",
      GET,
      [],
      `HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n${LARGE.length.toString(16)}\r\n${LARGE}\r\n0\r\n\r\n`,
    ],
    ["no framing", OLD_GET, [], `HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n${LARGE}`],
  ] as const;

  describe.each(["before", "during", "at the end of"])("%s a large response", (moment) => {
    test.each(FRAMINGS)("with %s does not cut it", async (_, request, fields, expected) => {
      const { clock, budget, client, exchange } = await ask(request, 1000);
      const pass = async (now: string, ms: number) => {
        if (now === moment) client.halfClose();
        await clock.advance(ms);
      };
      await pass("before", CLIENT_RULES.halfCloseMs - 1);
      exchange.respond(200, fields);
      exchange.beginChunk(LARGE.length);
      exchange.share(bytesFromLatin1(LARGE.slice(0, 300_000)));
      await pass("during", LONG_AFTER_MS);
      exchange.share(bytesFromLatin1(LARGE.slice(300_000)));
      exchange.end();
      await pass("at the end of", LONG_AFTER_MS);
      client.readAll();
      await clock.settle();
      expect([client.received.length, client.received === expected]).toEqual([expected.length, true]);
      expect([client.closings, budget.used]).toEqual([["end", "destroy"], 0]);
    });
  });

  test("behind a pipeline leaves every request its response", async () => {
    const port = new ClientPort(echo);
    const client = port.connect(10);
    client.send(GET.repeat(3));
    client.halfClose();
    await port.clock.advance(LONG_AFTER_MS);
    client.readAll();
    await port.clock.settle();
    expect([client.received, client.closings]).toEqual([responseOf("/").repeat(3), ["end", "destroy"]]);
  });

  test("during a stream aborts it, without the last chunk", async () => {
    const { clock, budget, client, exchange, aborts } = await ask(GET);
    beginStream(exchange, "event");
    client.halfClose();
    await clock.settle();
    expect(client.received).toEndWith("\r\n\r\n5\r\nevent\r\n");
    expect([aborts.count, client.closings, budget.used]).toEqual([1, ["destroy"], 0]);
  });

  test.each([
    ["within a body", "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nhalf", 0],
    ["that no response follows", GET, CLIENT_RULES.halfCloseMs],
  ])("%s aborts the request", async (_, request, ms) => {
    const { clock, client, aborts } = await ask(request);
    client.halfClose();
    await clock.advance(ms);
    expect([aborts.count, client.received, client.closings]).toEqual([1, "", ["destroy"]]);
  });
});

describe.each(["still being written", "written but not sent"])("a response without framing that is %s", (state) => {
  async function begin() {
    const asked = await ask(OLD_GET, 1000);
    asked.exchange.respond(200, []);
    asked.exchange.share(bytesFromLatin1(LARGE));
    if (state === "written but not sent") asked.exchange.end();
    await asked.clock.settle();
    return asked;
  }

  test("is reset at a stop", async () => {
    const { clock, server, client } = await begin();
    await Promise.all([server.stop(100), clock.advance(100)]);
    expect(client.closings).toEqual(["reset", "destroy"]);
  });

  test("is reset when its handler or the stall limit gives it up", async () => {
    const { clock, client, exchange } = await begin();
    exchange.abort();
    await clock.advance(2 * UNREAD_MS);
    expect(client.closings).toEqual(["reset", "destroy"]);
  });
});

describe("a client that does not read", () => {
  test.each(
    [
      ["with a length", [["content-length", String(2 * LARGE.length)]]],
      ["in chunks", []],
    ] as const,
  )("a response %s is dropped after five minutes", async (_, fields) => {
    const { clock, client, exchange } = await ask(GET, 1000);
    exchange.respond(200, fields);
    exchange.share(bytesFromLatin1(LARGE));
    await clock.advance(UNREAD_MS - 1000);
    expect(client.closings).toEqual([]);
    await clock.advance(30_000);
    expect(client.closings).toEqual(["destroy"]);
  });

  test("a stream stays connected, and has five minutes from the end of the stream", async () => {
    const { clock, client, exchange } = await ask(GET, 1000);
    beginStream(exchange, LARGE);
    await clock.advance(3 * UNREAD_MS);
    exchange.end();
    await clock.advance(UNREAD_MS - 1000);
    expect(client.closings).toEqual([]);
    await clock.advance(30_000);
    expect(client.closings).toEqual(["destroy"]);
  });

  test("stays connected while there is nothing to read", async () => {
    const { clock, client, exchange } = await ask(GET);
    exchange.respond(200, [["content-length", "1"]]);
    await clock.advance(3 * UNREAD_MS);
    expect(client.closings).toEqual([]);
  });
});

describe("input", () => {
  const numbers = Array.from({ length: 3000 }, (_, i) => i);
  const digits = numbers.join("");

  test.each([
    [
      "one-byte chunks",
      `POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n${digits.replace(/./g, "1\r\n$&\r\n")}0\r\n\r\n`,
      responseOf(`/${digits}`),
    ],
    [
      "thousands of pipelined requests",
      numbers.map((i) => `GET /${i} HTTP/1.1\r\nHost: x\r\n\r\n`).join(""),
      numbers.map((i) => responseOf(`/${i}`)).join(""),
    ],
  ])("of %s leaves other clients their time, and arrives whole", async (_, input, expected) => {
    const port = new ClientPort(echo);
    const { clock } = port;
    const [busy, other] = [port.connect(), port.connect()];
    clock.readingMs = 0.05;
    busy.send(input);
    for (let count = 1; count <= 3; count++) {
      await clock.turn();
      other.send(GET);
      for (let i = 0; i < 2; i++) await clock.turn();
      expect(other.received).toBe(responseOf("/").repeat(count));
    }
    expect(busy.received.length).toBeLessThan(expected.length / 2);
    await clock.settle();
    expect(busy.received).toBe(expected);
  });

  const PIECES = Array.from({ length: 20 }, () => GET.repeat(100));
  const SIZE = PIECES.join("").length;

  test("of a paused body stays with the client", async () => {
    const { clock, client, exchange } = await ask(`POST / HTTP/1.1\r\nHost: x\r\nContent-Length: ${SIZE}\r\n\r\n`);
    echo(exchange);
    exchange.pause();
    client.send(...PIECES);
    await clock.advance(LONG_AFTER_MS);
    expect(client.unreadSize).toBe(SIZE - PIECES[0].length);
    exchange.resume();
    await clock.settle();
    expect(client.received).toBe(responseOf(`/${PIECES.join("")}`));
  });

  test("behind a response that is not read stays with the client", async () => {
    const port = new ClientPort(echo);
    const client = port.connect(0);
    client.send(...PIECES);
    await port.clock.advance(LONG_AFTER_MS);
    expect(client.unreadSize).toBe(SIZE - PIECES[0].length);
    client.readAll();
    await until(() => client.received === responseOf("/").repeat(SIZE / GET.length));
  });
});

test("blocked streams keep no buffer each, and get their own bytes later", async () => {
  const exchanges: Http1Exchange[] = [];
  const port = new ClientPort((exchange) => exchanges.push(exchange));
  const clients = Array.from({ length: 500 }, () => port.connect(10));
  for (const client of clients) client.send(GET);
  await port.clock.settle();
  const idleSize = port.budget.used;
  exchanges.forEach((exchange, i) => beginStream(exchange, `event ${i}`));
  await port.clock.settle();
  expect(new Set(clients.flatMap(({ buffers }) => [...buffers])).size).toBeLessThan(clients.length / 10);
  expect(port.budget.used - idleSize).toBeLessThan(clients.length * 4096);
  for (const [i, client] of clients.entries()) {
    client.readAll();
    expect(client.received).toEndWith(`\r\nevent ${i}\r\n`);
  }
  await Promise.all([port.server.stop(0), port.clock.advance(1)]);
  expect(port.budget.used).toBe(0);
});

test("a stop that waits for idle connections serves one more request on each, and then ends the others", async () => {
  const port = new ClientPort((exchange) => reply(exchange, "last"));
  const [busy, idle] = [port.connect(), port.connect()];
  void port.server.stop(700, 100);
  await port.clock.advance(50);
  busy.send(GET);
  await port.clock.advance(10);
  expect([busy.received, idle.closings]).toEqual([responseOf("last", "connection: close\r\n"), []]);
  await port.clock.advance(50);
  expect(idle.closings).toEqual(["end", "destroy"]);
});

describe("retire", () => {
  test("ends the chosen idle connections at once, and no others", async () => {
    const port = new ClientPort(echo);
    const clients = [port.connect(), port.connect()];
    let count = 0;
    port.server.retire(() => count++ === 0);
    await port.clock.settle();
    expect(clients.map(({ closings }) => closings)).toEqual([["end", "destroy"], []]);
  });

  test("lets the request in progress have its response, and serves none behind it", async () => {
    const { clock, server, client, exchange, exchanges } = await ask(GET + GET);
    server.retire(() => true);
    await clock.advance(LONG_AFTER_MS);
    reply(exchange, "last");
    await clock.advance(2000);
    expect(client.received).toBe(responseOf("last", "connection: close\r\n"));
    expect([exchanges.length, client.closings]).toEqual([1, ["end", "destroy"]]);
  });

  test("does not cut a response that waits for its client", async () => {
    const { clock, server, client, exchange } = await ask(GET, 1000);
    reply(exchange, LARGE);
    server.retire(() => true);
    await clock.advance(5000);
    client.readAll();
    await clock.settle();
    expect([client.received === responseOf(LARGE), client.closings]).toEqual([true, ["end", "destroy"]]);
  });
});

describe("an upgrade", () => {
  const OFFER = "GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n";
  const AHEAD = `\r\n\0\xff${GET.repeat(200)}`;

  describe.each(["at once", "later"])("that is accepted %s", (when) => {
    test.each([0, 1, 100, AHEAD.length])("gets the %d bytes that were sent ahead, and all others", async (size) => {
      let input = "";
      const accept = (exchange: Http1Exchange) => {
        exchange.onData((chunk) => input += latin1(chunk));
        exchange.respond(101, [["upgrade", "websocket"]]);
        exchange.share(bytesFromLatin1("frame"));
      };
      const port: ClientPort = new ClientPort((exchange) =>
        when === "at once" ? accept(exchange) : port.clock.after(5, () => accept(exchange))
      );
      const client = port.connect();
      client.send(OFFER + AHEAD.slice(0, size));
      await port.clock.advance(10);
      client.send(`${AHEAD.slice(size)}end`);
      await port.clock.settle();
      expect(input).toBe(`${AHEAD}end`);
      expect(client.received).toBe("HTTP/1.1 101 Switching Protocols\r\nupgrade: websocket\r\n\r\nframe");
    });
  });

  test("that is declined leaves the bytes behind it to the next request", async () => {
    const port = new ClientPort(echo);
    const client = port.connect();
    client.send(OFFER + GET);
    await port.clock.settle();
    expect(client.received).toBe(responseOf("/").repeat(2));
  });
});

describe("the end of a connection", () => {
  const UPLOAD = "PUT / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 100\r\n\r\n";

  test("waits for a slow client that reads its refusal only after the whole upload", async () => {
    const { client, clock, exchange } = await ask(UPLOAD);
    reply(exchange, "too large");
    await clock.advance(CLIENT_RULES.lingerMs / 2);
    client.send("x".repeat(100));
    expect([client.received, client.closings]).toEqual([responseOf("too large", "connection: close\r\n"), ["end"]]);
    await clock.advance(CLIENT_RULES.lingerMs);
    expect(client.closings).toContain("destroy");
  });

  test("waits only a moment if the connection was retired", async () => {
    const { client, clock, exchange } = await ask(UPLOAD);
    exchange.retireConnection();
    reply(exchange, "too many");
    await clock.advance(2000);
    expect(client.closings).toEqual(["end", "destroy"]);
  });

  test("is announced to a guest beyond the limit, so that a proxy does not use it again", async () => {
    const { server, budget, clock } = new ClientPort(echo);
    const client = new ScriptedStream("10.0.0.1:5000");
    server.serve(
      client,
      undefined,
      Object.defineProperty(budget.share(client.remoteAddress), "isSurplus", { value: true }),
    );
    client.send(GET);
    await clock.settle();
    expect([client.received, client.closings[0]]).toEqual([responseOf("/", "connection: close\r\n"), "end"]);
  });
});
