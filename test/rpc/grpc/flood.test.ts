import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { READ_FLOOD_CALM_MS } from "../../../src/base/limits.ts";
import { Flag, FrameType } from "../../../src/rpc/common/mod.ts";
import { frame, headerBlock, requestFields } from "../peer.ts";
import { GRPC, GrpcPeer, message, serve } from "./peer.ts";

const PATH = "/t.T/Call";

test.each([
  ["pauses while another client asks", 2000, 0, true],
  ["does not pause while nobody else asks", 2000, READ_FLOOD_CALM_MS + 1, false],
  ["is no flood if an honest client could have sent it", 1000, 0, false],
])("a burst of calls %s", async (_name, callCount, quietMs, pauses) => {
  let answered = 0;
  const { peer, server, clock } = serve([{
    kind: "unary",
    path: PATH,
    handle: (call) => (answered++, call.reply(EMPTY_BYTES)),
  }]);
  // Each call takes 10 us.
  const nowMs = clock.monotonicMs.bind(clock);
  clock.monotonicMs = () => nowMs() + answered / 100;
  new GrpcPeer(server).open(PATH);
  await clock.advance(quietMs);
  const block = headerBlock(requestFields(PATH, GRPC));
  peer.send(
    ...Array.from({ length: callCount }, (_, i) => 2 * i + 1).flatMap((id) => [
      frame(FrameType.HEADERS, Flag.END_HEADERS, id, block),
      frame(FrameType.DATA, Flag.END_STREAM, id, message("")),
    ]),
  );
  await clock.settle();
  expect(answered < callCount).toBe(pauses);
  await clock.advance(100);
  expect(answered).toBe(callCount);
});
