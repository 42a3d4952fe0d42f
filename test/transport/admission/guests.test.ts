import { expect, test } from "bun:test";
import { Budget, type BudgetShare, Reservation, Use } from "../../../src/transport/admission/mod.ts";
import { newTally } from "../../../src/base/tally.ts";
import { USER_ADDRESSES_MAX } from "../../../src/transport/admission/newcomers.ts";

const MIB = 1024 * 1024;
const PAGE_SIZE = 8 * 1024;
const PROXY = "10.0.0.1:1";
const CLOCK = { monotonicMs: () => 0 };

function connect(budget: Budget, address: string = PROXY): BudgetShare {
  expect(budget.tryConnect(address)).toBe(true);
  return budget.share(address);
}

function asGuest(share: BudgetShare): BudgetShare {
  share.tryBeginCall(0);
  share.noteGuestCall();
  return share;
}

function asUser(share: BudgetShare): BudgetShare {
  share.tryBeginCall(0);
  share.noteUserCall();
  share.setUser("ann");
  return share;
}

/** Opens pages until one is refused. */
function crowd(next: (i: number) => BudgetShare) {
  for (let count = 0;; count++) {
    const last = asGuest(next(count));
    const limit = last.admitGuestRequest(0, last.charge("guests"));
    if (limit !== undefined) return { count, limit, last };
    expect(new Reservation(last, Use.LASTING).tryHold(PAGE_SIZE)).toBe(true);
  }
}

function expectServed(user: BudgetShare): void {
  expect(user.admitRequest(CLOCK, user.charge("user"))).toBeUndefined();
  for (const use of [Use.LASTING, Use.RESULT, Use.CALL]) expect(new Reservation(user, use).tryHold(MIB)).toBe(true);
}

test.each([
  ["one address", () => PROXY],
  ["an address each", (i: number) => `10.1.${i >> 8}.${i & 255}:1`],
])("10,000 pages from %s fit, and a user is served once further ones are refused", (_, addressOf) => {
  const budget = new Budget(undefined, { connectionsMax: 17_500 });
  expect(crowd((i) => connect(budget, addressOf(i))).count).toBeGreaterThan(10_000);
  expectServed(asUser(connect(budget)));
  expect([1000, 60_000].map((nowMs) => budget.guests.recentLimit(nowMs))).toEqual(["--max-buffered-bytes", undefined]);
});

test.each(
  [
    ["--max-buffered-bytes", {}],
    ["--max-calls", { callsMax: 100 }],
    ["--max-requests-per-second", { requestsMax: 100 }],
    ["--max-client-calls", { clientCallsMax: 100 }],
    ["--max-client-buffered-bytes", { clientBytesMax: 16 * MIB }],
  ] as const,
)("guests leave a part of %s to a user of their connection, who came before or after them", (flag, limits) => {
  for (const isUserFirst of [true, false]) {
    const share = connect(new Budget(undefined, limits));
    if (isUserFirst) asUser(share);
    expect(crowd(() => share).limit).toBe(flag);
    expectServed(asUser(share));
  }
});

test("guests leave connections for a user at their address", () => {
  const budget = new Budget(undefined, { connectionsMax: 100 });
  const { count, limit, last } = crowd(() => connect(budget));
  expect([count, limit, last.isSurplus]).toEqual([50, "--max-connections", true]);
  expect([asUser(connect(budget)).isSurplus, asUser(last).isSurplus]).toEqual([false, false]);
});

const WITH_GUESTS = { connectionsMax: 80, hasGuests: true };
const pageAt = (i: number): string => `10.1.${i >> 8}.${i & 255}:1`;

/** Opens connections that send nothing, and returns how many were accepted. */
function flood(budget: Budget): number {
  let count = 0;
  while (budget.tryConnect(pageAt(count))) count++;
  return count;
}

test.each([false, true])("pending connections leave some for a user's address (front thread: %p)", (hasFront) => {
  const tally = hasFront ? newTally(1) : undefined;
  const core = new Budget(undefined, WITH_GUESTS, tally);
  const front = hasFront ? new Budget(undefined, WITH_GUESTS, tally) : core;
  asUser(core.share(PROXY)).close();
  expect([flood(front), front.tryConnect(PROXY)]).toEqual([70, true]);
  expect(front.handshakesOf(PROXY, () => true)).toBeDefined();
  expect(asGuest(core.share(pageAt(0))).admitGuestRequest(0)).toBeUndefined();
  for (let i = 0; i < USER_ADDRESSES_MAX; i++) asUser(core.share(pageAt(i))).close();
  expect(front.tryConnect(PROXY)).toBe(false);
  for (let i = 0; i < 70; i++) front.disconnect(pageAt(i));
  expect(core.newcomers.count.used).toBe(0);
});

test("browsers' handshakes leave connections for a service at a new address", () => {
  const budget = new Budget(undefined, WITH_GUESTS);
  for (let i = 0; i < 1000; i++) {
    expect(budget.tryConnect(pageAt(i))).toBe(true);
    if (budget.handshakesOf(pageAt(i), () => true) === undefined) budget.disconnect(pageAt(i));
  }
  expect([budget.connections.used, budget.tryConnect(PROXY)]).toEqual([50, true]);
  expect(budget.handshakesOf(PROXY, () => false)).toBeDefined();
});

test("without guests, browsers at new addresses get every connection", () => {
  const budget = new Budget(undefined, { connectionsMax: 80 });
  expect(flood(budget)).toBe(80);
  expect(budget.handshakesOf(pageAt(0), () => true)).toBeDefined();
});

test("the responses and events of guests leave memory and request rate for a user at their address", () => {
  const budget = new Budget(undefined, { requestsMax: 100, clientRequestsMax: 100 });
  for (let i = 0; i < 20_000; i++) {
    const guest = asGuest(connect(budget));
    new Reservation(guest, Use.RESULT).tryHold(16 * 1024);
    guest.countRequests(guest.charge("guests"), 10, 0);
  }
  expectServed(asUser(connect(budget)));
});

test("guests share one account of CPU time, which a connection leaves while a user calls on it", () => {
  const budget = new Budget();
  const topOf = ({ time }: BudgetShare) => time.parent?.parent ?? time.parent;
  const [one, other] = [PROXY, "10.0.0.2:1"].map((address) => asGuest(budget.share(address)));
  one.reserve(MIB);
  expect(topOf(one)).toBe(topOf(other));
  expect(topOf(asGuest(asUser(one)))).not.toBe(topOf(other));
  for (let i = 0; i < 3; i++) one.endCall(0);
  expect(topOf(asGuest(one))).toBe(topOf(other));
  for (const share of [one, other]) share.close();
  one.release(MIB);
  expect([budget.used, budget.accountCount]).toEqual([0, 0]);
});

test("a guest's unread stream is ended before a user's that is older and larger", () => {
  const budget = new Budget(16 * MIB);
  const ended = new Set<string>();
  asUser(connect(budget)).holdUnsent(() => ended.add("user")).keep({}, 2 * MIB);
  for (let i = 0; i < 20; i++) asGuest(connect(budget)).holdUnsent(() => ended.add("guest")).keep({}, MIB);
  budget.unsent.trim();
  expect([...ended]).toEqual(["guest"]);
});
