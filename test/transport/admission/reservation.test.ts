import { expect, test } from "bun:test";
import { AssertionError } from "../../../src/base/assert.ts";
import { Budget, type BudgetShare, Reservation, STALL_MS, Use } from "../../../src/transport/admission/mod.ts";
import { SimulatedRandom } from "../../harness/simulated_disk.ts";

const MIB = 1 << 20;

/** Asks for `size`; `isGranted` says whether it has been. */
function ask(share: BudgetShare, size: number, use: Use = Use.REQUEST) {
  const reservation = new Reservation(share, use);
  const wait = reservation.expect(size);
  const asked = { isGranted: wait === undefined, end: () => reservation.end() };
  void wait?.then(() => asked.isGranted = !reservation.isOver);
  return asked;
}

function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

test("what does not fit waits, in order, and is granted as memory is released", async () => {
  const budget = new Budget(16 * MIB);
  const share = budget.share("a:1");
  const calls = Array.from({ length: 30 }, () => ask(share, MIB, Use.RESULT));
  expect(calls.filter(({ isGranted }) => isGranted).length).toBe(3);
  expect(budget.waitingCount).toBe(27);
  for (const call of calls) {
    expect(call.isGranted).toBe(true);
    call.end();
    await turn();
  }
  expect([budget.used, budget.peak, budget.refusals.bytes]).toEqual([0, 3 * MIB, 0]);
});

test("the requests of the connection with the overdraft are admitted with it, and leave space for others", async () => {
  const budget = new Budget();
  const [first, second] = [budget.share("a:1"), budget.share("a:2")];
  const bursts = [first, second].map((share) => Array.from({ length: 80 }, () => ask(share, MIB)));
  const grantedCounts = () => bursts.map((calls) => calls.filter(({ isGranted }) => isGranted).length);
  expect(grantedCounts()[0]).toBe(80);
  expect(grantedCounts()[1]).toBeLessThan(30);
  expect([first.awaitsOverdraft, second.awaitsOverdraft]).toEqual([false, true]);
  expect(ask(budget.share("b:1"), MIB).isGranted).toBe(true);
  expect(new Reservation(first, Use.LASTING).tryHold(MIB)).toBe(true);
  for (const call of bursts[0]) call.end();
  await turn();
  expect(grantedCounts()).toEqual([80, 80]);
});

test("so are its client's requests that have a connection each, up to the client's share", () => {
  const budget = new Budget();
  const calls = Array.from({ length: 200 }, (_, i) => ask(budget.share(`a:${i}`), MIB));
  expect(calls.filter(({ isGranted }) => isGranted).length).toBe(116);
});

test("of blocked requests that each hold a part, half are refused, so that the others can complete", async () => {
  const share = new Budget().share("a:1");
  const requests = Array.from({ length: 201 }, () => new Reservation(share, Use.REQUEST));
  for (const request of requests) expect(request.tryHold(MIB / 8)).toBe(true);
  const waits = requests.map((request) => request.expect(MIB)).filter((wait) => wait !== undefined);
  expect(waits.length).toBeGreaterThan(100);
  share.refuseBlockingRequests(STALL_MS / 2);
  expect(requests.filter(({ isOver }) => isOver).length).toBe(Math.ceil(waits.length / 2));
  for (const request of requests) request.end();
  await Promise.all(waits);
  expect(share.used).toBe(0);
});

test("misuse of memory is a programmer's error", () => {
  const share = new Budget(16 * MIB).share("a:1");
  expect(() => share.release(1)).toThrow(AssertionError);
  expect(() => new Reservation(share, Use.RESULT).give(1)).toThrow(AssertionError);
  expect(() => new Reservation(share, Use.LASTING).expect(1)).toThrow(AssertionError);
  ask(share, 10 * MIB);
  const waiting = new Reservation(share, Use.REQUEST);
  void waiting.expect(10 * MIB);
  expect(() => waiting.expect(10 * MIB)).toThrow(AssertionError);
});

test("a request larger than the whole budget is granted, one at a time", async () => {
  const budget = new Budget(16 * MIB);
  const [first, second] = [ask(budget.share("a:1"), 100 * MIB), ask(budget.share("b:1"), 100 * MIB)];
  expect([first.isGranted, second.isGranted, ask(budget.share("c:1"), MIB).isGranted]).toEqual([true, false, true]);
  first.end();
  await turn();
  expect(second.isGranted).toBe(true);
});

test("a result that could never fit is refused and logged at once", () => {
  const budget = new Budget(16 * MIB);
  const refused: string[] = [];
  budget.onBytesRefused = (address) => refused.push(address);
  const reservation = new Reservation(budget.share("a:1"), Use.RESULT);
  expect([reservation.expect(17 * MIB), reservation.isOver, refused]).toEqual([undefined, true, ["a"]]);
});

test("small calls have room beside waiting large ones, and beside 200,000 watchers", () => {
  const budget = new Budget();
  const share = budget.share("a:1");
  const watchers = new Reservation(share, Use.LASTING);
  let count = 0;
  while (watchers.tryHold(512 + 100)) count++;
  expect(count).toBeGreaterThan(200_000);
  for (let i = 0; i < 200; i++) ask(share, MIB);
  for (let i = 0; i < 1000; i++) expect(share.tryBeginCall(1024)).toBe(true);
  expect(ask(share, 10_000).isGranted).toBe(true);
});

test("15,000 browsers of one address and one user keep their calls and copied events, and leave space for others", () => {
  const budget = new Budget(undefined, { connectionsMax: 17_500 });
  const size = 11 * 1024;
  const watch = (port: number) => {
    const share = budget.share(`proxy:${port}`);
    const held = new Reservation(share, Use.LASTING);
    if (port % 2 === 0) share.setUser("page");
    const isAdmitted = held.tryHold(size);
    share.setUser("page");
    return { share, held, isAdmitted };
  };
  const browsers = Array.from({ length: 15_000 }, (_, port) => watch(port));
  const [{ share }] = browsers;
  expect(browsers.every(({ isAdmitted }) => isAdmitted && budget.tryConnect("proxy:1"))).toBe(true);
  expect(budget.isShortOf).toEqual({ bytes: false, connections: false });
  do browsers.push(watch(browsers.length)); while (browsers.at(-1)!.isAdmitted);
  while (budget.tryConnect("proxy:1"));
  expect([budget.isShortOf, budget.connections.used]).toEqual([{ bytes: true, connections: true }, 17_500 - 2048]);
  expect([share.lastingLimit(size), share.isTight, share.hasRoomFor(MIB)]).toEqual(["server", false, true]);
  expect(budget.share("other:1").lastingLimit(MIB)).toBeUndefined();
  for (const { held } of browsers) held.end();
  expect([budget.used, share.lastingLimit(129 * MIB), share.lastingLimit(127 * MIB)]).toEqual([0, "share", undefined]);
  expect(new Budget(undefined, { clientBytesMax: MIB }).share("a:1").lastingLimit(MIB)).toBe("client");
});

test("the operator is warned before a proxy on shared connections is refused a watch", () => {
  const budget = new Budget();
  const held = new Reservation(budget.share("proxy:1"), Use.LASTING);
  held.tryHold(115 * MIB);
  expect(budget.isShortOf.bytes).toBe(false);
  expect([held.tryHold(12 * MIB), budget.isShortOf.bytes, held.tryHold(2 * MIB)]).toEqual([true, true, false]);
});

test("a waiter that leaves holds nothing, and blocks no other", async () => {
  const budget = new Budget(16 * MIB);
  const share = budget.share("a:1");
  const [first, second, third] = [1, 2, 3].map(() => ask(share, 10 * MIB));
  second.end();
  first.end();
  await turn();
  expect([second.isGranted, third.isGranted, budget.used]).toEqual([false, true, 10 * MIB]);
});

test("the budget is stuck only while calls wait behind one that does not end", async () => {
  const budget = new Budget(16 * MIB);
  const share = budget.share("a:1");
  const first = ask(share, 10 * MIB);
  expect([budget.pollStuck(0), budget.pollStuck(STALL_MS)]).toEqual([false, false]);
  for (let i = 0; i < 2; i++) ask(share, 10 * MIB);
  expect([budget.pollStuck(STALL_MS), budget.pollStuck(2 * STALL_MS)]).toEqual([false, true]);
  first.end();
  await turn();
  expect(budget.pollStuck(3 * STALL_MS)).toBe(false);
});

test.each([1, 2, 3])(
  "calls that each hold a part and wait for more, at every stage, all finish (seed %d)",
  async (seed) => {
    const random = new SimulatedRandom(seed);
    const budget = new Budget(16 * MIB);
    const shares = Array.from({ length: 12 }, (_, i) => budget.share(`client-${i % 4}:${i}`));
    const partsMax = 4;
    const partSizeMax = MIB;
    const call = async (share: BudgetShare): Promise<void> => {
      const stages = [Use.REQUEST, Use.RESULT, Use.CONVERSION].map((use) => new Reservation(share, use));
      for (const reservation of stages) {
        for (let count = random.below(partsMax + 1); count > 0; count--) {
          const size = random.below(partSizeMax);
          await reservation.expect(size);
          expect(reservation.tryHold(size)).toBe(true);
          await turn();
        }
      }
      for (const reservation of stages) reservation.end();
    };
    await Promise.all(Array.from({ length: 200 }, () => call(shares[random.below(shares.length)])));
    expect([budget.used, budget.waitingCount]).toEqual([0, 0]);
    expect(budget.peak).toBeLessThan(budget.transitPool.limit + 3 * partsMax * partSizeMax + MIB);
  },
);

test("a client whose watchers and small requests have filled its share can still open calls", () => {
  const share = new Budget().share("a:1");
  for (const use of [Use.LASTING, Use.REQUEST]) {
    for (const size of [32 * 1024, 512]) while (new Reservation(share, use).tryHold(size));
  }
  for (let i = 0; i < 1000; i++) expect(share.tryBeginCall(1024)).toBe(true);
});

test("a client at its limit for watchers gets events without a wait, until they threaten the space for its calls", () => {
  const share = new Budget().share("a:1");
  const watchers = new Reservation(share, Use.LASTING);
  while (watchers.tryHold(32 * 1024));
  share.reserve(MIB);
  expect(share.isTight).toBe(false);
  while (!share.isTight) share.reserve(32 * 1024);
  expect(share.hasRoomFor(8 * MIB)).toBe(true);
});

test("a proxy's paused response does not wait for a repeated range, which the member may hold behind it", () => {
  const share = new Budget(16 * MIB).share("a:1");
  const calls = [Use.REPEAT, Use.REPEAT, Use.RESULT].map((use) => ask(share, 10 * MIB, use));
  expect(calls.map(({ isGranted }) => isGranted)).toEqual([true, false, true]);
});
