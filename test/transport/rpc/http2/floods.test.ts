/** Input that is cheap to send and expensive to process either ends its connection, or is processed in portions. */
import { describe, expect, spyOn, test } from "bun:test";
import { concatBytes } from "../../../../src/base/bytes.ts";
import { HTTP2_RESETS_MAX } from "../../../../src/transport/rpc/http2/reset_limit.ts";
import { ErrorCode } from "../../../../src/transport/rpc/http2/mod.ts";
import { StreamTable } from "../../../../src/transport/rpc/http2/stream.ts";
import { FrameType, Setting } from "../../../../src/transport/rpc/common/mod.ts";
import { frame, goaway, headerBlock, RawPeer, requestFields, uint32 } from "../peer.ts";
import { microtasks } from "../clock.ts";
import { makePlain, setting, windowUpdate } from "./plain.ts";

describe("floods end in ENHANCE_YOUR_CALM:", () => {
  function flood(send: (peer: RawPeer, round: number) => void, roundsMax: number): ReturnType<typeof goaway> {
    const { server } = makePlain();
    const peer = new RawPeer(server);
    for (let round = 0; round < roundsMax && !peer.stream.isEnded; round++) send(peer, round);
    expect(peer.stream.isEnded).toBe(true);
    expect(server.budget.used).toBe(0);
    return goaway(peer.read());
  }
  const calm = ErrorCode.ENHANCE_YOUR_CALM;

  test.each([
    ["rapid resets", (id: number) => frame(FrameType.RST_STREAM, 0, id, uint32(8))],
    ["errors that make the server reset", (id: number) => windowUpdate(id, 0)],
  ])("%s", (_, abandon) => {
    const end = flood((peer, round) => {
      peer.request(round * 2 + 1, requestFields("/"));
      peer.send(abandon(round * 2 + 1));
    }, HTTP2_RESETS_MAX + 2);
    expect(end).toMatchObject({ code: calm, text: "too many resets" });
  });

  test("CONTINUATION without end", () => {
    const end = flood((peer, round) => {
      if (round === 0) peer.send(frame(FrameType.HEADERS, 0, 1, headerBlock(requestFields("/"))));
      else peer.send(frame(FrameType.CONTINUATION, 0, 1));
    }, 30_000);
    expect(end).toMatchObject({ code: calm, text: "header block too large" });
  });

  test("a header block without end", () => {
    const end = flood((peer, round) => {
      const part = new Uint8Array(16_384);
      peer.send(frame(round === 0 ? FrameType.HEADERS : FrameType.CONTINUATION, 0, 1, part));
    }, 100);
    expect(end).toMatchObject({ code: calm, text: "header block too large" });
  });
});

describe("input that would take a turn too long is continued in later turns:", () => {
  /** Each reading of the clock comes `readingMs` after the one before. */
  function slowClock(readingMs = 1) {
    const plain = makePlain();
    let nowMs = 0;
    plain.clock.monotonicMs = () => nowMs += readingMs;
    return { ...plain, peer: new RawPeer(plain.server) };
  }

  test("requests", async () => {
    const { clock, exchanges, peer } = slowClock();
    const requests: Uint8Array[] = [];
    for (let id = 1; id < 100; id += 2) {
      requests.push(frame(FrameType.HEADERS, 5, id, headerBlock(requestFields(`/${id}`))));
    }
    peer.send(...requests);
    expect(exchanges.length).toBeLessThan(20);
    await clock.settle();
    expect(exchanges.map((exchange) => exchange.path)).toEqual(requests.map((_, i) => `/${i * 2 + 1}`));
    expect(peer.stream.isPaused).toBe(false);
  });

  test("what a handler had not taken before", async () => {
    const { clock, exchanges, peer } = slowClock();
    peer.request(1, requestFields("/"));
    let size = 0;
    exchanges[0].onData((chunk) => size += chunk.length);
    exchanges[0].pause();
    for (let i = 0; i < 15; i++) {
      peer.data(1, new Uint8Array(4096));
      await clock.settle();
    }
    exchanges[0].resume();
    expect(size).toBeGreaterThan(0);
    expect(size).toBeLessThan(10 * 4096);
    await clock.settle();
    expect(size).toBe(15 * 4096);
  });

  test("frames that serve no call", async () => {
    const { clock, peer } = slowClock();
    peer.send(...new Array<Uint8Array>(60).fill(setting(Setting.ENABLE_PUSH, 0)));
    expect(peer.read().length).toBeLessThan(20);
    expect(await clock.settle()).toBeGreaterThan(5);
    peer.read();
    expect(peer.frames.filter((one) => one.type === FrameType.SETTINGS && one.flags === 1).length).toBe(61);
  });

  test.each([
    ["PING acknowledgments", frame(FrameType.PING, 1, 0, new Uint8Array(8))],
    ["PRIORITY", frame(FrameType.PRIORITY, 0, 9, new Uint8Array(5))],
    ["empty DATA", frame(FrameType.DATA, 0, 1)],
    ["tiny WINDOW_UPDATE", windowUpdate(0, 1)],
    ["unknown frames", frame(0x70, 0, 0)],
  ])("%s, which leave nothing behind", async (_, one) => {
    const { server, clock, exchanges, peer } = slowClock();
    peer.request(1, requestFields("/"));
    await clock.settle();
    const usedSize = server.budget.used;
    peer.send(...new Array<Uint8Array>(200).fill(one));
    peer.request(3, requestFields("/"), true);
    expect(exchanges.length).toBe(1);
    expect(await clock.settle()).toBeGreaterThan(5);
    exchanges[1].abort();
    expect(server.budget.used).toBe(usedSize);
  });

  test("that of many connections; one that sends little does not wait for them", async () => {
    const { server, clock, exchanges, peer } = slowClock(0.05);
    const greedy = Array.from({ length: 20 }, () => new RawPeer(server));
    const requests = Array.from(
      { length: 400 },
      (_, i) => frame(FrameType.HEADERS, 5, 2 * i + 1, headerBlock(requestFields("/greedy"))),
    );
    await clock.settle();
    for (const each of greedy) each.send(...requests);
    expect(greedy.every((each) => each.stream.isPaused)).toBe(true);
    const inlineCount = exchanges.length;
    expect(inlineCount).toBeLessThan(200);
    await clock.turn();
    expect(exchanges.length).toBeLessThan(inlineCount + 20);
    peer.request(1, requestFields("/modest"), true);
    expect(exchanges.at(-1)!.path).toBe("/modest");
    await clock.settle();
    expect(exchanges.length).toBe(20 * 400 + 1);
    expect(greedy.some((each) => each.stream.isPaused)).toBe(false);
  });

  test("input that arrives while earlier input waits keeps its order, wherever it is cut", async () => {
    const { clock, exchanges, peer } = slowClock();
    const paths = Array.from({ length: 50 }, (_, i) => `/${i}`);
    const input = concatBytes(
      paths.map((path, i) => frame(FrameType.HEADERS, 5, 2 * i + 1, headerBlock(requestFields(path)))),
    );
    for (let at = 0; at < input.length; at += 333) {
      peer.send(input.subarray(at, at + 333));
      await clock.turn();
    }
    await clock.settle();
    expect(exchanges.map(({ path }) => path)).toEqual(paths);
  });

  test("a response that waits for its turn is sent before a drain begins", async () => {
    const { server, clock, exchanges, peer } = slowClock(0.001);
    new RawPeer(server);
    peer.send(setting(Setting.INITIAL_WINDOW_SIZE, 1 << 30), windowUpdate(0, 1 << 30));
    peer.request(1, requestFields("/"), true);
    exchanges[0].respond(200, []);
    exchanges[0].write(new Uint8Array(100_000));
    clock.monotonicMs = () => 1000;
    const sentSize = () =>
      peer.read().reduce((sum, one) => sum + (one.type === FrameType.DATA ? one.payload.length : 0), 0);
    await microtasks();
    expect(sentSize()).toBe(0);
    void server.drain(100);
    expect(sentSize()).toBe(100_000);
  });
});

test("a SETTINGS frame that names the window thousands of times walks the streams once", async () => {
  const { server } = makePlain();
  const peer = new RawPeer(server);
  peer.send(frame(FrameType.HEADERS, 4, 1, headerBlock(requestFields("/"))));
  await peer.settled();
  const values: Uint8Array[] = [];
  for (let i = 0; i < 2730; i++) values.push(Uint8Array.of(0, Setting.INITIAL_WINDOW_SIZE), uint32(65_536 + i % 2));
  using walks = spyOn(StreamTable.prototype, "values");
  peer.send(frame(FrameType.SETTINGS, 0, 0, concatBytes(values)));
  expect(walks).toHaveBeenCalledTimes(1);
  expect((await peer.settled()).filter((one) => one.type === FrameType.SETTINGS).length).toBe(1);
});
