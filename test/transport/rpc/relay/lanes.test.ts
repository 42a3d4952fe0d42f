import { expect, test } from "bun:test";
import { Budget, type BudgetShare, Reservation, STALL_MS, Use } from "../../../../src/transport/admission/mod.ts";
import { SharedRing, sharedRingMemory } from "../../../../src/base/memory/shared_ring.ts";
import { nextId } from "../../../../src/transport/rpc/relay/records.ts";
import { FrameType } from "../../../../src/transport/rpc/common/mod.ts";
import { callUnary, type UnaryCall, type UnaryMethod } from "../../../../src/transport/rpc/call/mod.ts";
import { CoreRelay, FrontRelay, linkEnds, Mirror, mirrorMemory } from "../../../../src/transport/rpc/relay/mod.ts";
import { relayTo, wakerBy } from "../../../harness/relay.ts";
import { ManualClock } from "../clock.ts";
import { frame, uint32 } from "../peer.ts";
import { message, serveThroughRing } from "../grpc/peer.ts";
import { bodyOf, grant, PATH, pattern, sendLarge, stream, unary } from "./support.ts";

test("a client that fills the ring is held back, and another one overtakes it", async () => {
  const sizes: number[] = [];
  const { peer: greedy, connect, clock } = serveThroughRing([unary((call, request) => {
    sizes.push(request.length);
    call.reply(pattern(1));
  })]);
  const modest = connect();
  for (let i = 0; i < 200; i++) greedy.call(PATH, pattern(1000));
  modest.call(PATH, "x");
  expect([greedy.stream.isPaused, modest.stream.isPaused]).toEqual([true, false]);
  await clock.settle();
  expect([sizes.length, greedy.stream.isPaused]).toEqual([201, false]);
  expect(sizes.indexOf(1)).toBeLessThan(5);
});

test("while a client's answers fill the ring its further requests wait, and those of another one do not", async () => {
  const sizes: number[] = [];
  const { peer: greedy, connect, clock, coreBudget } = serveThroughRing([unary((call, request) => {
    sizes.push(request.length);
    call.reply(pattern(request.length === 0 ? 50_000 : 1));
  })]);
  for (let i = 0; i < 40; i++) greedy.call(PATH, "");
  while (sizes.length === 0) await clock.turn();
  connect().call(PATH, "x");
  await clock.settle();
  expect([sizes.length, sizes.indexOf(1)]).toEqual([41, 2]);
  expect(coreBudget.peak).toBeLessThan(300_000);
});

test("a connection counts for its tenant on both threads, until it is lost", async () => {
  const tenant = { id: "/\0\xff/" };
  const { peer, clock, server, coreBudget } = serveThroughRing([unary((call) => {
    (call.budget as BudgetShare).noteTenant(tenant);
    call.reply(pattern(1));
  })]);
  peer.call(PATH, "x");
  await clock.settle();
  const budgets = [server.budget, coreBudget];
  expect(budgets.map((budget) => budget.tenant(tenant.id).shareCount)).toEqual([1, 1]);
  peer.stream.destroy();
  await clock.settle();
  expect(budgets.map(({ accountCount }) => accountCount)).toEqual([0, 0]);
});

test("at whichever moment a connection is lost, neither thread keeps anything of it", async () => {
  for (let turns = 0; turns < 60; turns++) {
    const bodies: ReturnType<typeof bodyOf>[] = [];
    const paused = { ...stream((call) => call.pause()), path: "/t.T/Paused" };
    const large = unary((call) => call.replyBody(bodies[bodies.push(bodyOf(pattern(30_000))) - 1]));
    const { peer, clock, server, coreBudget } = serveThroughRing([large, paused]);
    peer.data(peer.open(paused.path, [["token", "t".repeat(2000)]]), message(pattern(3000)));
    for (let i = 0; i < 3; i++) sendLarge(peer, peer.open(PATH), pattern(9000));
    for (let i = 0; i < turns; i++) await clock.turn();
    peer.stream.destroy();
    await clock.settle();
    for (const { used, calls, accountCount } of [server.budget, coreBudget]) {
      expect([used, calls.used, accountCount]).toEqual([0, 0, 0]);
    }
    for (const body of bodies) expect(body.closedCount).toBe(1);
  }
});

test("a ring goes on when its positions pass 2^31", () => {
  const memory = sharedRingMemory(256);
  const ring = new SharedRing(memory);
  const target = new Uint8Array(256);
  new Int32Array(memory, 0, 17).fill(2 ** 31 - 300);
  for (const size of [200, 256, 199, 1]) {
    ring.write(pattern(size), size);
    expect(ring.room).toBe(256 - size);
    expect<Uint8Array>(target.subarray(0, ring.read(target))).toEqual(pattern(size));
  }
});

test("ids wrap, and pass over those that are still in use", () => {
  expect(nextId(2 ** 30 - 1, new Set([0, 1]))).toBe(2);
});

test("streams that ask before they send wait for the ring in turn, without a copy for each", async () => {
  let sentCount = 0;
  const sends: (() => void)[] = [];
  const { connect, clock, coreBudget } = serveThroughRing([stream((call) => {
    const send = () => {
      if (call.deferIfCrowded!()) return;
      sentCount++;
      call.send(pattern(30_000));
    };
    call.onDrain(send);
    sends.push(send);
  })]);
  for (const peer of Array.from({ length: 20 }, () => connect())) for (let i = 0; i < 2; i++) peer.open(PATH);
  await clock.settle();
  for (const send of sends) send();
  await clock.settle();
  expect(sentCount).toBe(40);
  expect(coreBudget.peak).toBeLessThan(400_000);
});

test("a large answer counts as a call until its client has read it", async () => {
  const { peer, clock, coreBudget } = serveThroughRing([unary((call) => call.replyBody(bodyOf(pattern(1_000_000))))]);
  const id = peer.call(PATH, "");
  await clock.settle();
  expect(coreBudget.calls.used).toBe(1);
  grant(peer, id, 1_000_000);
  await clock.settle();
  expect(coreBudget.calls.used).toBe(0);
});

test("a field that is repeated crosses the ring once", async () => {
  let seen: string[] = [];
  const { peer, clock } = serveThroughRing([stream((call) => {
    seen = [...call.metadata.entries()].filter(([name]) => name === "x").map(([, value]) => value);
  })]);
  peer.open(PATH, [["x", "first"], ["x", "second"]]);
  await clock.settle();
  expect(seen).toEqual(["first"]);
});

test.each(["waits", "may block", "is canceled"])(
  "the request of a call that %s counts once on its way",
  async (how) => {
    const size = 60_000;
    const method = unary((call) => call.reply(pattern(1)));
    const { peer, clock, server, coreBudget } = serveThroughRing([
      how === "may block" ? { ...method, mayBlock: true } : method,
    ]);
    const id = sendLarge(peer, peer.open(PATH), pattern(size));
    if (how === "is canceled") peer.send(frame(FrameType.RST_STREAM, 0, id, uint32(8)));
    const copyCount = () => Math.round((server.budget.used + coreBudget.used) / size);
    expect(copyCount()).toBe(1);
    while (await clock.turn()) expect(copyCount()).toBeLessThanOrEqual(1);
    expect(copyCount()).toBe(0);
  },
);

test("a relay cancels its calls without the front's help, and takes no more once it is closed", async () => {
  const clock = new ManualClock();
  const waker = wakerBy((wake) => clock.defer(wake));
  const [end, frontEnd] = linkEnds(4096);
  let canceledCount = 0;
  const methods = [unary((call) => call.onCancel(() => canceledCount++))];
  const budget = new Budget();
  const mirror = new Mirror(mirrorMemory());
  const core = new CoreRelay({ end, mirror, waker, clock, methods, budget });
  const front = new FrontRelay(frontEnd, mirror, waker, clock);
  const connectAndCall = async () => {
    const remoteAddress = "127.0.0.1:1";
    const share = new Budget().share(remoteAddress);
    front.connect({ remoteAddress, hold() {}, release() {} }, share);
    callUnary(front.methods(methods)[0] as UnaryMethod, pattern(1), { budget: share }).catch(() => {});
    await clock.settle();
  };
  await connectAndCall();
  core.abortCalls();
  expect(canceledCount).toBe(1);
  await connectAndCall();
  core.close();
  await connectAndCall();
  expect([core.callCount, canceledCount, budget.accountCount]).toEqual([2, 2, 0]);
});

test("a thread is woken once, however many batches arrive before it runs", async () => {
  const wakeUps: (() => void)[] = [];
  const waker = wakerBy((wake) => void wakeUps.push(wake));
  let wakeCount = 0;
  let callCount = 0;
  const counting = { ...waker, wake: (cell: Int32Array) => (wakeCount++, waker.wake(cell)) };
  const { peer, clock } = serveThroughRing([unary(() => void callCount++)], { waker: counting });
  for (let round = 1; round <= 2; round++) {
    for (let batch = 0; batch < 3; batch++) {
      peer.call(PATH, "x");
      await clock.settle();
    }
    wakeUps.pop()!();
    await clock.settle();
    expect([wakeCount, callCount]).toEqual([round, 3 * round]);
  }
});

test("a request that is incomplete because the relay holds its client back has not stalled", async () => {
  const { peer, clock, server: { budget } } = serveThroughRing([unary(() => {})], { waker: wakerBy(() => {}) });
  peer.data(peer.open(PATH), message(pattern(50_000)).subarray(0, 1000));
  for (let i = 0; i < 2; i++) sendLarge(peer, peer.open(PATH), pattern(40_000));
  // Another client waits for memory, so stalled transfers are ended.
  const others = [0, 1].map(() => new Reservation(budget.share("192.0.2.1:1"), Use.REQUEST));
  for (const other of others) void other.expect(budget.limit);
  for (let ms = 0; ms < 3 * STALL_MS; ms += 1000) await clock.advance(1000);
  expect([peer.stream.isPaused, budget.waitingCount, budget.refusals.bytes]).toEqual([true, 1, 0]);
  for (const other of others) other.end();
});

test("after its client has left, a request can finish its call and clean up, and then the lane closes", async () => {
  const clock = new ManualClock();
  const calls: UnaryCall[] = [];
  const methods = [unary((call) => void calls.push(call))];
  const coreBudget = new Budget();
  const relay = relayTo(methods, { clock, budget: coreBudget, ringSize: 4096 });
  const share = new Budget().share("127.0.0.1:1");
  const lane = relay.connect({ remoteAddress: "127.0.0.1:1", hold() {}, release() {} }, share);
  const call = () => callUnary(relay.methods(methods)[0] as UnaryMethod, pattern(1), { budget: share });
  const request = call().then(call);
  lane.closeWhenIdle();
  for (const index of [0, 1]) {
    await clock.settle();
    calls[index].reply(pattern(2));
  }
  await clock.settle();
  expect(await request).toEqual(pattern(2));
  expect(calls.map(({ origin }) => origin!.isClosed)).toEqual([true, false]);
  expect([relay.lanes.size, coreBudget.accountCount]).toEqual([0, 0]);
});
