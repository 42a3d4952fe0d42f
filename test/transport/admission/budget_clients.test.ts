/** The limits on connections, open calls and request rates, and the client that each is charged to. */
import { describe, expect, test } from "bun:test";
import { Budget, type BudgetShare, Reservation, Use } from "../../../src/transport/admission/mod.ts";
import { noBufferSpace } from "../../../src/transport/rpc/call/mod.ts";

const MIB = 1024 * 1024;
const CLOCK = { nowMs: 0, monotonicMs: () => CLOCK.nowMs };

/** Takes all that a connection can get, in ever smaller pieces. */
function takeAll(share: BudgetShare): number {
  for (let size = 64 * MIB; size >= 1; size = Math.floor(size / 2)) while (share.tryReserve(size));
  return share.used;
}

function connectAll(budget: Budget, address: string): number {
  let count = 0;
  while (budget.tryConnect(`${address}:${count}`)) count++;
  return count;
}

test("a refusal of memory names the limit that was reached", () => {
  const refusalAt = (budget: Budget): string => {
    const share = budget.share("10.0.0.1:1");
    while (share.tryReserve(64 * 1024));
    return noBufferSpace(share).message;
  };
  expect(refusalAt(new Budget(64 * MIB))).toContain("(this client's share of --max-buffered-bytes)");
  expect(refusalAt(new Budget(64 * MIB, { clientBytesMax: MIB }))).toContain("(--max-client-buffered-bytes)");
  const full = new Budget(64 * MIB);
  full.sharedPool.add(full.sharedPool.limit);
  expect(refusalAt(full)).toContain("(--max-buffered-bytes)");
});

describe("connections", () => {
  test("of one address never take all, so that another one is served", () => {
    const budget = new Budget(undefined, { connectionsMax: 900 });
    expect(connectAll(budget, "10.0.0.1")).toBe(600);
    expect(connectAll(budget, "10.0.0.2")).toBe(200);
    expect(connectAll(budget, "10.0.0.3")).toBeGreaterThan(50);
    expect(budget.refusals.connections).toBe(3);
    budget.disconnect("10.0.0.1:0");
    expect(budget.tryConnect("10.0.0.9:1")).toBe(true);
  });

  test("are refused at the address's share, or at the total limit", () => {
    const budget = new Budget(undefined, { connectionsMax: 9 });
    connectAll(budget, "10.0.0.1");
    expect(budget.refusedConnectionLimit).toBe("address");
    for (let host = 2; budget.tryConnect(`10.0.0.${host}:1`); host++);
    expect([budget.refusedConnectionLimit, budget.connections.used]).toEqual(["total", 9]);
  });

  test("of one user are bounded wherever they come from, and closed ones make room", () => {
    const budget = new Budget(undefined, { clientConnectionsMax: 2 });
    const [a, b, c] = [1, 2, 3].map((i) => budget.share(`10.0.0.${i}:1`));
    for (const share of [a, b, c]) share.setUser("ann");
    expect([a, b, c].map((share) => share.admitRequest(CLOCK)?.limit)).toEqual([undefined, undefined, "connections"]);
    expect(a.admitRequest(CLOCK)).toBeUndefined();
    // A login on the refused connection may be another user's.
    expect(c.admitRequest(CLOCK, c.charge("address"))).toBeUndefined();
    a.close();
    expect(c.admitRequest(CLOCK)).toBeUndefined();
  });
});

describe("bytes", () => {
  test("of a user who comes from many addresses leave a third for others", () => {
    const budget = new Budget();
    for (let i = 0; i < 250; i++) {
      const share = budget.share(`10.0.${i}.1:1`);
      share.setUser("ann");
      takeAll(share);
    }
    expect(budget.used).toBeLessThanOrEqual(Math.ceil(budget.limit * 2 / 3));
    expect(takeAll(budget.share("10.1.0.1:1"))).toBeGreaterThan(20 * MIB);
  });

  test("go with a connection to the user who calls on it, and back", () => {
    const budget = new Budget(undefined, { clientBytesMax: 8 * MIB });
    const share = budget.share("10.0.0.1:1");
    expect(share.tryReserve(7 * MIB)).toBe(true);
    share.setUser("ann");
    const other = budget.share("10.0.0.2:1");
    other.setUser("ann");
    expect(other.tryReserve(2 * MIB)).toBe(false);
    expect(budget.refusals.bytes).toBe(1);
    share.setUser("bob");
    expect(other.tryReserve(2 * MIB)).toBe(true);
    share.close();
    share.release(7 * MIB);
    other.release(2 * MIB);
    expect(budget.used).toBe(0);
  });
});

describe("open calls", () => {
  test("of one client, and two thirds of all", () => {
    const budget = new Budget(undefined, { callsMax: 30, clientCallsMax: 25 });
    const [greedy, modest] = [budget.share("10.0.0.1:1"), budget.share("10.0.0.2:1")];
    const client = greedy.charge("address");
    greedy.uncharge(client);
    const begin = (share: BudgetShare) => (share.tryBeginCall(1), share.admitRequest(CLOCK, share.charge("address")));
    const end = () => (greedy.endCall(1), greedy.uncharge(client));
    let count = 0;
    while (begin(greedy) === undefined && ++count < 100);
    expect(count).toBe(20);
    expect(begin(modest)).toBeUndefined();
    // The refused call ends, and so does another.
    end();
    end();
    expect(begin(greedy)).toEqual({ limit: "calls", flag: "--max-calls", isShare: true, waitMs: 1000 });
    end();
    end();
    expect(begin(greedy)).toBeUndefined();
  });
});

describe("a connection that two users share", () => {
  function begin(connection: BudgetShare, name: string, isStream = false) {
    connection.tryBeginCall(0);
    const share = connection.shareOfUser(name, name, isStream);
    const client = share.charge("user");
    return { share, end: () => (share.uncharge(client), connection.endCall(0)) };
  }

  test("limits each user's memory, and keeps no account after the calls", () => {
    const budget = new Budget(undefined, { clientBytesMax: 8 * MIB });
    const connection = budget.share("10.0.0.1:1");
    const calls = ["ann", "bob"].map((name) => begin(connection, name, true));
    const [ann, bob] = calls.map(({ share }) => new Reservation(share, Use.LASTING));
    while (ann.tryHold(MIB));
    expect([bob.tryHold(4 * MIB), connection.tryReserve(MIB), ann.tryHold(MIB)]).toEqual([true, true, false]);
    for (const { end } of calls) end();
    for (const held of [ann, bob]) held.end();
    connection.release(MIB);
    expect([budget.used, budget.accountCount]).toEqual([0, 1]);
  });

  test("counts once for each user", () => {
    const budget = new Budget(undefined, { clientBytesMax: 8 * MIB, clientConnectionsMax: 1 });
    const admit = (connection: BudgetShare, name: string, isStream: boolean) =>
      begin(connection, name, isStream).share.admitRequest(CLOCK)?.limit ?? "admitted";
    const [one, other] = [budget.share("10.0.0.1:1"), budget.share("10.0.0.1:2")];
    const calls = [["ann", false], ["ann", true], ["bob", true], ["ann", false]] as const;
    expect(calls.map(([name, isStream]) => admit(one, name, isStream))).toEqual(Array(4).fill("admitted"));
    expect(admit(other, "ann", true)).toBe("connections");
  });

  test("is in the way of other clients while a response to one of its users is unread", () => {
    const connection = new Budget().share("10.0.0.1:1");
    begin(connection, "ann");
    const bob = begin(connection, "bob");
    const response = new Reservation(bob.share, Use.RESULT);
    response.tryHold(MIB);
    bob.end();
    expect(connection.isInTransit).toBe(true);
    response.end();
    expect(connection.isInTransit).toBe(false);
  });

  test("is not shared if they take turns, as behind an HTTP/1.1 proxy", () => {
    const connection = new Budget().share("10.0.0.1:1");
    begin(connection, "ann").end();
    expect(begin(connection, "bob").share).toBe(connection);
  });
});

describe("requests a second", () => {
  /** Sends a request whenever the limit allows one, and returns the number that were served. */
  function ask(share: BudgetShare, seconds: number): number {
    const endMs = CLOCK.nowMs + seconds * 1000;
    let served = 0;
    while (CLOCK.nowMs < endMs) {
      const wait = share.admitRequest(CLOCK);
      if (wait === undefined) served++;
      else CLOCK.nowMs += wait.waitMs;
    }
    return served;
  }

  test("are as many as the operator says, for whoever comes back when told to", () => {
    const budget = new Budget(undefined, { clientRequestsMax: 100 });
    const share = budget.share("10.0.0.1:1");
    expect(share.chargesCalls).toBe(true);
    const served = ask(share, 20);
    expect(served).toBeGreaterThan(19 * 100);
    expect(served).toBeLessThan(22 * 100);
  });

  test("count also after the client has connected anew", () => {
    const budget = new Budget(undefined, { clientRequestsMax: 10 });
    let served = 0;
    for (let i = 0; i < 100; i++) {
      const share = budget.share(`10.0.0.1:${i}`);
      if (share.admitRequest(CLOCK) === undefined) served++;
      share.close();
    }
    expect(served).toBe(11);
  });

  test("of one client leave room for another within the bound for all", () => {
    const budget = new Budget(undefined, { requestsMax: 90 });
    const [greedy, modest] = [budget.share("10.0.0.1:1"), budget.share("10.0.0.2:1")];
    let greedyCount = 0;
    let modestCount = 0;
    for (let i = 0; i < 10_000; i++) {
      CLOCK.nowMs++;
      if (greedy.admitRequest(CLOCK) === undefined) greedyCount++;
      // 20 a second.
      if (i % 50 === 0 && modest.admitRequest(CLOCK) === undefined) modestCount++;
    }
    expect(modestCount).toBe(200);
    expect(greedyCount).toBeLessThan(700);
    expect(greedyCount).toBeGreaterThan(300);
  });

  test("who asks for much is forgotten when it has long been quiet", () => {
    const budget = new Budget(undefined, { clientRequestsMax: 10 });
    for (let i = 0; i < 5000; i++) {
      CLOCK.nowMs += 100;
      const share = budget.share(`10.${i >> 8}.${i & 255}.1:1`);
      share.admitRequest(CLOCK);
      share.close();
    }
    expect(budget.accountCount).toBeLessThan(1100);
  });
});
