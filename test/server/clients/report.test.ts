/** What a member keeps and reports of its connections and refusals stays within limits. */

import { create } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { MemberClientsSchema } from "../../../src/gen/keelson/v1/inspect_pb.ts";
import { CONNECTION_GROUPS_MAX, OpenConnections } from "../../../src/http/server/open_connections.ts";
import { systemClock } from "../../../src/io/system/mod.ts";
import { connectionFilter } from "../../../src/server/clients/filter.ts";
import { RecentRefusals, REFUSAL_MEMORY_MS, REFUSALS_MAX } from "../../../src/server/clients/refusals.ts";
import { clientsReport } from "../../../src/server/clients/report.ts";
import { Budget, type BudgetShare } from "../../../src/transport/admission/mod.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";

function open(addresses: readonly string[]): { connections: OpenConnections; shares: BudgetShare[] } {
  const [connections, budget] = [new OpenConnections(), new Budget()];
  const shares = addresses.map((remoteAddress) => {
    const share = budget.share(remoteAddress);
    connections.add(share, { remoteAddress, security: undefined }, "http2");
    return share;
  });
  return { connections, shares };
}

test("100,000 connections give a limited list, in which a filter finds any of them", async () => {
  const addresses = Array.from({ length: 100_000 }, (_, i) => `10.${i >> 16}.${i >> 8 & 255}.${i & 255}:1`);
  const { connections, shares } = open(addresses);
  shares.at(-1)!.setUser("last");
  const { groups, connectionCount } = await connections.census(connectionFilter(""), systemClock);
  expect([groups.length, connectionCount]).toEqual([CONNECTION_GROUPS_MAX, 100_000]);
  for (const filter of ["last", "10.1.134.159"]) {
    expect((await connections.census(connectionFilter(filter), systemClock)).groups).toMatchObject([{
      user: "last",
      count: 1,
    }]);
  }
  for (const share of shares) share.close();
  expect(await connections.census(connectionFilter(""), systemClock)).toEqual({ groups: [], connectionCount: 0 });
}, 60_000);

test("the largest group is listed, although it is the newest", async () => {
  const singles = Array.from({ length: 2300 }, (_, i) => `10.0.${i >> 8}.${i & 255}:1`);
  const { connections } = open([...singles, ...Array.from({ length: 300 }, (_, port) => `10.1.0.1:${port}`)]);
  expect((await connections.census(connectionFilter(""), systemClock)).groups[0]).toMatchObject({
    address: "10.1.0.1",
    count: 300,
  });
});

test("a shared connection is selected for any user, but only for its own address", () => {
  const shared = { user: "", isShared: true, address: "10.0.0.1", isTls: false, certificate: undefined, count: 1 };
  const selects = (text: string) => connectionFilter(text)({ ...shared, version: "http2" });
  expect(["ann", "10.0.0.1", "10.0.0.2"].map(selects)).toEqual([true, true, false]);
});

test("a report joins its threads, keeps whole IPv6 addresses, and says if a thread is silent", async () => {
  const { connections } = open(["[2001:db8::1]:1", "[2001:db8::2]:1", "[2001:db8::2]:2", "[::ffff:10.0.0.1]:1"]);
  const census = await connections.census(connectionFilter(""), systemClock);
  const { groups, isPartial } = create(MemberClientsSchema, clientsReport([census, undefined, census], []));
  expect(groups.map(({ address, count }) => `${address} ${count}`)).toEqual([
    "2001:db8::2 4",
    "2001:db8::1 2",
    "10.0.0.1 2",
  ]);
  expect(isPartial).toBe(true);
});

test("refusals are limited in number and age, and one that repeats is counted", () => {
  let nowMs = 0;
  const refusals = new RecentRefusals({ wallMs: () => nowMs, monotonicMs: () => nowMs });
  for (let i = 0; i < 2 * REFUSALS_MAX; i++) refusals.note(`10.0.0.${i}:1`, "full");
  for (let port = 0; port < 500; port++) refusals.note(`10.0.1.1:${port}`, "full");
  expect(refusals.list("")).toHaveLength(REFUSALS_MAX);
  expect(refusals.list("10.0.1.1")).toMatchObject([{ count: 500 }]);
  nowMs += REFUSAL_MEMORY_MS + 1;
  expect(refusals.list("")).toEqual([]);
});

test("a member gets a peer's clients, and nothing from a peer that is down", async () => {
  const cluster = await SimulatedCluster.start(3, { clients: (user) => Promise.resolve({ groups: [{ user }] }) });
  const leader = await cluster.untilLeader();
  const [up, down] = cluster.others(leader);
  const ids = [up.running.id, down.running.id];
  await cluster.stop(down);
  const reports = await cluster.wait(Promise.all(ids.map((id) => leader.running.clientsOf(id, "ann"))));
  expect(reports.map((report) => report?.groups[0].user)).toEqual(["ann", undefined]);
  await cluster.stopAll();
});
