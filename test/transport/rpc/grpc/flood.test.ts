import { expect, test } from "bun:test";
import { CONTENTION_MS } from "../../../../src/transport/admission/time_account.ts";
import { EMPTY_BYTES } from "../../../../src/base/bytes.ts";
import { Flag, FrameType } from "../../../../src/transport/rpc/common/mod.ts";
import { frame, headerBlock, requestFields } from "../peer.ts";
import { GRPC, GrpcPeer, message, serve } from "./peer.ts";

const PATH = "/t.T/Call";

/** A server on which each call takes 10 us, and whose other client sent its last request `quietMs` ago. */
async function start(quietMs: number) {
  let answered = 0;
  let nextId = 1;
  const { peer, server, clock } = serve([{
    kind: "unary",
    path: PATH,
    handle: (call) => (answered++, call.reply(EMPTY_BYTES)),
  }]);
  const nowMs = clock.monotonicMs.bind(clock);
  clock.monotonicMs = () => nowMs() + answered / 100;
  new GrpcPeer(server).open(PATH);
  await clock.advance(quietMs);
  const block = headerBlock(requestFields(PATH, GRPC));
  const send = (length: number) =>
    peer.send(
      ...Array.from({ length }, () => nextId += 2).flatMap((id) => [
        frame(FrameType.HEADERS, Flag.END_HEADERS, id, block),
        frame(FrameType.DATA, Flag.END_STREAM, id, message("")),
      ]),
    );
  return { peer, clock, send, answered: () => answered };
}

test.each([["alone", CONTENTION_MS + 1], ["beside another client", 0]])(
  "a burst of 5,000 calls is served without a pause %s",
  async (_name, quietMs) => {
    const { clock, send, answered } = await start(quietMs);
    send(5000);
    await clock.settle();
    expect(answered()).toBe(5000);
  },
);

test("an iteration reads less of a burst while another client is active", async () => {
  const perIteration = async (quietMs: number) => {
    const { clock, send, answered } = await start(quietMs);
    send(2000);
    await clock.turn();
    const before = answered();
    for (let i = 0; i < 4; i++) await clock.turn();
    return (answered() - before) / 4;
  };
  expect(await perIteration(0)).toBeLessThan(await perIteration(CONTENTION_MS + 1) / 2);
});

test("the calls of a lost connection end over several turns, and count until then", async () => {
  let cancelled = 0;
  const { peer, server, clock } = serve([{
    kind: "unary",
    path: PATH,
    handle: (call) => call.onCancel(() => cancelled++),
  }]);
  for (let i = 0; i < 1000; i++) peer.call(PATH, "");
  await clock.settle();
  peer.stream.listener!.onClose();
  await clock.turn();
  expect(cancelled).toBeWithin(1, 200);
  expect(server.budget.used).toBeGreaterThan(0);
  await clock.settle();
  expect([cancelled, server.budget.used, server.budget.accountCount]).toEqual([1000, 0, 0]);
});
