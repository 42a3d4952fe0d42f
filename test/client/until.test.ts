/** Waiting for a value, and loops that begin on a closed handle. */

import { afterAll, expect, test } from "bun:test";
import { type Client, connect } from "../../src/client/mod.ts";
import { startServer } from "../http/support.ts";

const server = await startServer();
const etcd = connect(server.url);
afterAll(() => etcd.close().then(() => server.stop()));

const CANCELED = { name: "EtcdError", status: "CANCELED" };
const outcomeOf = (work: Promise<unknown>): Promise<unknown> => work.catch((error) => error);

test("until resolves to the state that was accepted, at once if that is the present one", async () => {
  using map = await etcd.observe("accepted/");
  const waiting = map.until((now) => now.get("accepted/a")?.text() === "yes");
  await etcd.put("accepted/a", "no");
  const revision = await etcd.put("accepted/a", "yes");
  const accepted = await waiting;
  expect(await map.until((now) => now.size)).toBe(accepted);
  await etcd.delete("accepted/a");
  await map.until((now) => now.size === 0);
  expect([accepted.revision, accepted.size]).toEqual([revision, 1]);
});

test("until awaits its predicate, and sees a change that came meanwhile", async () => {
  using map = await etcd.observe("async/");
  const accepted = await map.until(async ({ size }) => {
    if (size === 0) await Promise.all([etcd.put("async/a", ""), map.until((now) => now.size)]);
    return size > 0;
  });
  expect(accepted.size).toBe(1);
});

test.each(["map", "client", "signal"] as const)("until rejects when the %s ends the observer", async (end) => {
  await using client = connect(server.url);
  const abort = new AbortController();
  const map = await client.observe("ended/", { signal: abort.signal });
  const waiting = outcomeOf(map.until(() => false));
  if (end === "signal") abort.abort();
  else ({ map, client })[end].close();
  expect(await waiting).toMatchObject(CANCELED);
  expect(await outcomeOf(map.until(() => true))).toMatchObject(CANCELED);
});

test("until rejects only after close has released the locks", async () => {
  const client = connect(server.url);
  const map = await client.observe("released/");
  await client.lock("released");
  const waiting = outcomeOf(map.until(() => new Promise(() => {})));
  client.close();
  expect(await waiting).toMatchObject(CANCELED);
  expect(await etcd.count("released/")).toBe(0);
});

test("a deadline, an exception or a bad argument ends only that wait", async () => {
  using map = await etcd.observe("failed/");
  const signal = AbortSignal.timeout(1);
  expect(await outcomeOf(map.until(() => false, { signal }))).toMatchObject({ status: "DEADLINE_EXCEEDED" });
  await expect(map.until(() => JSON.parse(""))).rejects.toBeInstanceOf(SyntaxError);
  await expect(map.until("a" as never)).rejects.toThrow("the predicate must be a function");
  await expect(map.until(() => true, { timeout: 1 } as never)).rejects.toThrow("AbortSignal.timeout");
  await etcd.put("failed/a", "");
  expect((await map.until((now) => now.size)).isCurrent).toBe(true);
});

const HANDLES = Object.entries({
  "an observer": (client: Client) => client.observe("loops/"),
  "a watch": (client: Client) => client.watch("loops/"),
  "an election": (client: Client) => client.election("loops").observe(),
});

async function loopOver(handle: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of handle);
}

test.each(HANDLES)("the client's close ends a running loop over %s, and a later one throws", async (_, open) => {
  const client = connect(server.url);
  const used = await open(client);
  const unused = await open(client);
  const running = loopOver(used);
  client.close();
  expect(await outcomeOf(loopOver(unused))).toMatchObject(CANCELED);
  await running;
  expect(await outcomeOf(loopOver(used))).toMatchObject(CANCELED);
});

test.each(HANDLES)("a loop over %s that was closed by itself throws", async (_, open) => {
  const handle = await open(etcd);
  await ("close" in handle ? handle.close() : handle.return());
  expect(await outcomeOf(loopOver(handle))).toMatchObject(CANCELED);
});
