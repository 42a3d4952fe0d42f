/**
 * The contract of `transport/rpc` with a handler and its client holds both on one thread and through rings of 4 KiB.
 */
import { describe, expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { tryLater } from "../../../../src/transport/rpc/call/errors.ts";
import { Code, type RpcError, type StreamCall, type UnaryCall } from "../../../../src/transport/rpc/call/call.ts";
import { ErrorCode, FrameType } from "../../../../src/transport/rpc/common/mod.ts";
import { message, serve, serveThroughRing } from "../grpc/peer.ts";
import { frame, uint32 } from "../peer.ts";
import { bodyOf, grant, PATH, pattern, sendLarge, stream, unary } from "./support.ts";

describe.each([["on one thread", serve], ["through a ring", serveThroughRing]] as const)("%s", (_name, serve) => {
  test("requests and answers of any size arrive whole", async () => {
    const { peer } = serve([unary((call, request) => call.reply(request))]);
    const requests = [0, 1, 4067, 4068, 4069, 4096, 30_000].map(pattern);
    const ids = requests.map((request) => sendLarge(peer, peer.open(PATH), request));
    for (const [i, id] of ids.entries()) expect((await peer.answer(id)).messages[0].content).toEqual(requests[i]);
  });

  test("each call keeps its own metadata, also after later calls have shown other", async () => {
    const calls: UnaryCall[] = [];
    const { peer } = serve([unary((call) => void calls.push(call))]);
    const tokens = ["a", "a", undefined, '"b\\', "c".repeat(9000), "a"];
    for (const token of tokens) peer.call(PATH, "", token === undefined ? [] : [["token", token], ["token", "second"]]);
    await peer.settled();
    expect(calls.map(({ metadata }) => metadata.get("token"))).toEqual(tokens);
    expect([calls[0].peer, calls[0].path, calls[0].certificate]).toEqual(["127.0.0.1:40000", PATH, undefined]);
  });

  test("what a handler throws or rejects with reaches the client, details included", async () => {
    const { peer } = serve([unary((_call, request) => {
      if (request.length === 0) throw new Error("bröken");
      return Promise.reject(tryLater("RATE_LIMIT_EXCEEDED", { waitMs: 1500 }));
    })]);
    expect(await peer.status(peer.call(PATH, ""))).toEqual([Code.UNKNOWN, "bröken"]);
    const { fields } = await peer.answer(peer.call(PATH, "x"));
    expect(fields).toMatchObject({ "grpc-status": "8", "grpc-retry-pushback-ms": "1500" });
  });

  test("a handler hears of a reset, of its deadline, and of a lost connection", async () => {
    const causes: Code[] = [];
    const deadlines: number[] = [];
    const { peer, clock } = serve([unary((call) => {
      deadlines.push(call.deadlineMs - clock.monotonicMs());
      call.onCancel(({ code }) => causes.push(code));
    })]);
    peer.send(frame(FrameType.RST_STREAM, 0, peer.call(PATH, ""), uint32(ErrorCode.CANCEL)));
    peer.call(PATH, "", [["grpc-timeout", "1S"]]);
    peer.call(PATH, "");
    await clock.advance(999);
    expect([causes, deadlines]).toEqual([[Code.CANCELED], [Infinity, 1000, Infinity]]);
    await clock.advance(50);
    peer.stream.destroy();
    await clock.settle();
    expect(causes).toEqual([Code.CANCELED, Code.DEADLINE_EXCEEDED, Code.CANCELED]);
  });

  test("a large answer is read as the window opens, and closed once", async () => {
    const content = pattern(3_000_000);
    const body = bodyOf(content);
    const { peer, clock } = serve([unary((call) => call.replyBody(body))]);
    const id = peer.call(PATH, "");
    await clock.settle();
    expect(body.position).toBeWithin(60_000, 600_000);
    grant(peer, id, content.length);
    await clock.settle();
    expect((await peer.answer(id)).messages[0].content).toEqual(content);
    expect(body.closedCount).toBe(1);
  });

  test.each(["at once", "amid the answer"])("a large answer is closed if its client resets it %s", async (when) => {
    const body = bodyOf(pattern(1_000_000));
    const { peer, clock } = serve([unary((call) => call.replyBody(body))]);
    const id = peer.call(PATH, "");
    if (when !== "at once") await clock.settle();
    peer.send(frame(FrameType.RST_STREAM, 0, id, uint32(ErrorCode.CANCEL)));
    await clock.settle();
    expect(body.closedCount).toBe(1);
  });

  test("a large answer that breaks off resets its stream", async () => {
    const body = bodyOf(pattern(1_000_000));
    body.read = () => {
      throw new Error("compacted");
    };
    const { peer } = serve([unary((call) => call.replyBody(body))]);
    expect((await peer.answer(peer.call(PATH, ""))).reset).toBe(ErrorCode.INTERNAL_ERROR);
    expect(body.closedCount).toBe(1);
  });

  test("a paused handler gets nothing; after it resumes, it gets every message in order and then the end", async () => {
    const seen: string[] = [];
    let call!: StreamCall;
    const { peer, clock } = serve([stream((given) => {
      call = given;
      call.onMessage((bytes) => seen.push(utf8Text(bytes)) === 1 && call.pause());
      call.onHalfClose(() => seen.push("end"));
    })]);
    const id = peer.open(PATH);
    const texts = Array.from({ length: 3000 }, (_, i) => String(i));
    for (const text of texts) peer.data(id, message(text), text === texts.at(-1));
    await clock.settle();
    expect(seen).toEqual(["0"]);
    call.resume();
    await clock.settle();
    expect(seen).toEqual([...texts, "end"]);
  });

  test("a handler is held back while its client does not read, and messages and bodies keep their order", async () => {
    const contents = Array.from({ length: 200 }, (_, i) => pattern(10_000 + i));
    let sent = 0;
    const { peer, clock } = serve([stream((call) => {
      const fill = () => {
        while (sent < contents.length) {
          const content = contents[sent++];
          if (!(sent % 3 === 0 ? call.sendBody(bodyOf(content)) : call.send(content))) return;
        }
        call.end();
      };
      call.onDrain(fill);
      fill();
    })]);
    const id = peer.open(PATH);
    await clock.settle();
    expect(sent).toBeLessThan(70);
    grant(peer, id, 3_000_000);
    await clock.settle();
    expect((await peer.answer(id)).messages.map(({ content }) => content)).toEqual(contents);
    expect(await peer.status(id)).toEqual([Code.OK, ""]);
  });

  test("a listener that throws ends its stream after what was sent, and the handler hears of it", async () => {
    const causes: RpcError[] = [];
    const { peer } = serve([stream((call) => {
      call.onCancel((cause) => causes.push(cause));
      call.onMessage(() => {
        call.send(utf8("last"));
        throw new Error("enough");
      });
    })]);
    const id = peer.open(PATH);
    peer.data(id, message(""));
    expect(await peer.status(id)).toEqual([Code.UNKNOWN, "enough"]);
    expect([(await peer.answer(id)).messages.length, causes.length]).toEqual([1, 1]);
  });

  test("a drain answers the calls in progress, and ends open streams", async () => {
    let call!: UnaryCall;
    let cause: RpcError | undefined;
    const watch = { ...stream((call) => call.onCancel((given) => cause = given)), path: "/t.T/Watch" };
    const { peer, server, clock } = serve([unary((given) => void (call = given)), watch]);
    const id = peer.call(PATH, "");
    peer.open(watch.path);
    void server.drain(1000);
    await clock.advance(500);
    call.reply(utf8("done"));
    expect([await peer.status(id), cause?.code]).toEqual([[Code.OK, ""], Code.UNAVAILABLE]);
  });
});
