/** docs/limits.md#limits: each flag admits what it says, refuses the rest, and spares other clients and keep-alives. */

import { KV, Lease } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import type { Connection } from "./connection.ts";
import { keyOf, Parties } from "./parties.ts";
import { putOf, type Rig, times } from "./rig.ts";

/** Without a limit per client, one gets this part of the total. */
const CLIENT_SHARE = 2 / 3;
const COST_SIZE = 4096;
const FLOOD_MS = 3000;

export async function clientLimits(rig: Rig): Promise<void> {
  const { random } = rig;
  const [name, check] = random.pick(Object.entries({ connections, calls, "requests-per-second": rate }));
  const isPerClient = random.chance(0.5);
  const limit = (check === rate ? 10 : 1) * random.within(8, 14);
  // The total of connections is divided among addresses.
  const isByAddress = random.chance(0.4) || (check === connections && !isPerClient);
  const parties = new Parties(rig, isByAddress ? "address" : "user");
  await rig.start({ [`max-${isPerClient ? "client-" : ""}${name}`]: limit });
  await parties.create();
  await rig.served("a grant", rig.admin.call(Lease.grant, { ID: 1n, TTL: 600n }));
  await rig.served("a put", rig.admin.call(KV.put, putOf("/greedy/large", 2 * COST_SIZE)));
  // The second round shows that the first has left nothing behind, also while the client stays connected.
  if (check !== connections) await rig.connect("greedy").call(Lease.keepAlive, { ID: 1n });
  for (let round = 0; round < 2; round++) {
    await rig.site.sleep(5000);
    await check(rig, parties, isPerClient ? [limit, limit] : [CLIENT_SHARE * limit - 1.5, CLIENT_SHARE * limit + 1]);
    await parties.disconnect();
  }
  rig.checkRange("counted refusals", (await rig.metrics())("client_refusals_total"), 2, Infinity);
}

type Allowed = readonly [low: number, high: number];

async function connections(rig: Rig, parties: Parties, [low, high]: Allowed): Promise<void> {
  const open: Connection[] = [];
  const tryAnother = async (): Promise<boolean> => {
    const connection = parties.dial("greedy");
    if (await connection.call(KV.range, { key: keyOf("greedy") }) instanceof EtcdError) connection.close();
    else open.push(connection);
    await rig.site.sleep(20);
    return open.at(-1) === connection;
  };
  while (open.length <= high && await tryAnother());
  rig.checkRange("a client's connections", open.length, low, high);
  await parties.callAs("modest", parties.dial("modest"));
  for (const connection of open) await parties.callAs("greedy", connection);
  if (parties.kind === "user" && rig.random.chance(0.5)) await parties.callAs("modest", open[0]);
  else for (const connection of open.slice(0, low === high ? 1 : 2)) connection.close();
  await rig.site.sleep(20);
  rig.check(await tryAnother(), "a client has given up a connection, and gets no other");
  rig.check(low < high || !await tryAnother(), "a client has given up one connection, and gets two");
}

async function calls(rig: Rig, parties: Parties, [low, high]: Allowed): Promise<void> {
  const connections = await Promise.all(times(2, () => parties.connect("greedy")));
  const open = [];
  for (;;) {
    const [call] = await connections[open.length % 2].watch(keyOf("greedy"));
    if (call.isOpen && open.push(call) <= high) continue;
    rig.checkRange("a client's open calls", open.length, low, high);
    rig.checkRange("the retry delay of a refused call", call.pushbackMs, 1, 2000);
    break;
  }
  await rig.served("a keep-alive beyond the limit", connections[0].call(Lease.keepAlive, { ID: 1n }));
  await parties.callAs("modest", parties.dial("modest"));
  open[0].cancel();
  await parties.callAs("greedy", connections[0]);
  if (parties.kind !== "user" || low < high) return;
  // A call stays with the user who began it, even if another user calls on its connection.
  await parties.callAs("modest", connections[1]);
  const opens = async (): Promise<boolean> => (await connections[0].watch(keyOf("greedy")))[0].isOpen;
  rig.check(await opens(), "a user has given up a call, and gets no other");
  rig.check(!await opens(), "a user's calls have moved to another user");
}

async function rate(rig: Rig, parties: Parties, [low, high]: Allowed): Promise<void> {
  const { site, random } = rig;
  const connections = times(2, () => parties.dial("greedy"));
  const isLarge = random.chance(0.5);
  const request = { key: keyOf("greedy", isLarge ? "large" : "key") };
  const cost = isLarge ? 3 : 1;
  const startMs = site.nowMs;
  let admitted = 0;
  const tryOne = async (): Promise<number> => {
    const call = random.pick(connections).open(KV.range);
    if (await call.ask(request, true) instanceof EtcdError) return call.pushbackMs;
    admitted += cost;
    return 0;
  };
  while (admitted < 2 * high && await tryOne() === 0);
  const seconds = (): number => 1 + (site.nowMs - startMs) / 1000;
  rig.checkRange("an idle client's first requests", admitted, 0.9 * low, 1.1 * high * seconds());
  await rig.served("a keep-alive beyond the rate", connections[0].call(Lease.keepAlive, { ID: 1n }));
  // A client that obeys the retry delay is admitted at its next attempt, and gets its whole rate.
  for (let hasWaited = false; site.nowMs < startMs + FLOOD_MS;) {
    const waitMs = await tryOne();
    rig.check(waitMs === 0 || (waitMs > 0 && !hasWaited), `a request gets the retry delay ${waitMs}, after its wait`);
    rig.check(waitMs < 25 + 2000 * cost / low, `a retry delay of ${waitMs} ms is longer than the rate needs`);
    hasWaited = waitMs > 0;
    if (hasWaited) await site.sleep(waitMs);
  }
  rig.checkRange("a client's requests per second", admitted / seconds(), 0.85 * low, 1.1 * high);
  await parties.callAs("modest", parties.dial("modest"));
}
