import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { Code, type Method } from "../../../../src/transport/rpc/call/call.ts";
import { CallMetrics } from "../../../../src/transport/rpc/call/call_metrics.ts";
import { startUnary, type UnaryMethod } from "../../../../src/transport/rpc/call/local.ts";
import { systemClock } from "../../../../src/io/system/mod.ts";
import { FrameType } from "../../../../src/transport/rpc/common/mod.ts";
import { ErrorCode } from "../../../../src/transport/rpc/http2/mod.ts";
import { frame, uint32 } from "../peer.ts";
import { message, serve } from "./peer.ts";

/** Serves the request "ok", and fails all others. */
function picky(metrics: CallMetrics): Method {
  return {
    kind: "unary",
    path: "/test.T/Picky",
    metrics,
    handle: (call, request) => request.length === 2 ? call.reply(utf8("fine")) : call.fail(Code.INVALID_ARGUMENT, "no"),
  };
}

test("calls are counted by how they end, with their messages, through every door", async () => {
  const metrics = new CallMetrics(systemClock);
  const method = picky(metrics);
  const { peer } = serve([method]);
  await peer.answer(peer.call("/test.T/Picky", "ok"));
  await peer.answer(peer.call("/test.T/Picky", "bad"));
  await startUnary(method as UnaryMethod, utf8("ok")).response;
  await startUnary(method as UnaryMethod, utf8("bad")).response.catch(() => {});
  expect(metrics).toMatchObject({ startedCount: 4, receivedCount: 4, receivedSize: 10, sentCount: 2, sentSize: 8 });
  expect([metrics.endedCounts[Code.OK], metrics.endedCounts[Code.INVALID_ARGUMENT]]).toEqual([2, 2]);
  expect(metrics.seconds!.count).toBe(4);
});

test("a stream is one call, and ends as cancelled with its client", async () => {
  const metrics = new CallMetrics();
  const { peer } = serve([{
    kind: "bidi_streaming",
    path: "/test.T/Echo",
    metrics,
    handle: (call) => call.onMessage((message) => void call.send(message)),
  }]);
  const id = peer.open("/test.T/Echo");
  peer.data(id, message("one"));
  peer.data(id, message("two"));
  await peer.settled();
  expect(metrics).toMatchObject({ startedCount: 1, receivedCount: 2, sentCount: 2, sentSize: 6 });
  expect(metrics.endedCounts.every((count) => count === 0)).toBe(true);
  peer.send(frame(FrameType.RST_STREAM, 0, id, uint32(ErrorCode.CANCEL)));
  expect(metrics.endedCounts[Code.CANCELED]).toBe(1);
});
