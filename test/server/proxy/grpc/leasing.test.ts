/** Proxies that serve linearizable reads by themselves, as etcd's do with --experimental-leasing-prefix. */

import { afterAll, beforeAll, beforeEach, expect, test } from "bun:test";
import { type Client, version } from "../../../../src/client/mod.ts";
import { KV } from "../../../../src/client/messages/mod.ts";
import { connect } from "../../../../src/client/grpc/mod.ts";
import { startServer, type TestServer } from "../../../http/support.ts";
import { startProxy, type TestProxy } from "./support.ts";
import { until } from "../../../harness/until.ts";

const PREFIX = "leasing/";

let member: TestServer;
let direct: Client;
let proxies: TestProxy[];
let one: Client;
let other: Client;
beforeAll(async () => {
  member = await startServer();
  direct = connect(member.url);
  proxies = await Promise.all([1, 2].map(() => startProxy(member.url, { leasingPrefix: PREFIX, nowMs: () => 0 })));
  [one, other] = proxies.map((proxy) => proxy.connect()) as [Client, Client];
});
afterAll(async () => {
  for (const proxy of proxies) await proxy.stop();
  direct.close();
  await member.stop();
});

/** A key of its own for each test. */
let key: string;
let count = 0;
beforeEach(() => void (key = `key-${++count}`));

const owns = async () => await direct.get(`${PREFIX}${key}`) !== undefined;

/** Reads until the proxy owns the key, which it may do once it has its lease. */
async function own(client: Client): Promise<void> {
  await until(async () => {
    if (await owns()) return true;
    await client.get(key);
    return false;
  }, "the proxy owns the key");
}

function askedOf({ upstream }: TestProxy): number {
  return (upstream.calls.get(KV.range.path) ?? 0) + (upstream.calls.get(KV.txn.path) ?? 0);
}

test("a key is read once from the cluster, and its own writes are known without asking", async () => {
  await one.put(key, "1");
  await own(one);
  await one.put(key, "2");
  const before = askedOf(proxies[0]);
  for (let i = 0; i < 10; i++) expect((await one.get(key))?.text()).toBe("2");
  expect(askedOf(proxies[0])).toBe(before);
  await one.delete(key);
  expect(await one.get(key)).toBeUndefined();
  await one.put(key, "3");
  const entry = await one.get(key);
  expect([entry?.text(), entry?.version]).toEqual(["3", 1]);
});

test("whoever writes through another proxy takes the key away first, and nobody reads the old value after that", async () => {
  await one.put(key, "0");
  await own(one);
  for (let i = 1; i <= 5; i++) {
    await other.put(key, String(i));
    expect((await one.get(key))?.text()).toBe(String(i));
  }
  const txn = await other.txn().when(version(key).is(6)).do((t) => t.put(key, "txn")).commit();
  expect(txn.succeeded).toBe(true);
  expect((await one.get(key))?.text()).toBe("txn");
});

test("a range that is deleted, and a transaction, wait for the owners of all their keys", async () => {
  await one.put(key, "1");
  await own(one);
  expect(await other.deleteAll(key)).toBe(1);
  expect(await one.get(key)).toBeUndefined();
  const both = await other.txn().do((t) => t.put(key, "2").put(`${key}-b`, "3")).commit();
  expect(both.succeeded).toBe(true);
  expect((await one.get(key))?.text()).toBe("2");
});

test("a range deletion continues when the owner releases its key, without waiting for a timeout", async () => {
  const timerless = await startProxy(member.url, { leasingPrefix: PREFIX, after: () => ({ cancel() {} }) });
  proxies.push(timerless);
  const writer = timerless.connect();
  // A proxy that owns a key is watching the leasing keys.
  await own(writer);
  key += "-other";
  await one.put(key, "1");
  await own(one);
  expect(await writer.deleteAll(key)).toBe(1);
});

test("what the cluster refuses is refused in its words", async () => {
  await own(one);
  const refusal = one.call(KV.put, { key: new TextEncoder().encode(key), ignore_value: true });
  await expect(refusal).rejects.toThrow("etcdserver: key not found");
  for (const sort of [{ sort_order: 3 }, { sort_target: 5 }]) {
    const sorted = one.call(KV.range, { key: new TextEncoder().encode(key), ...sort });
    await expect(sorted).rejects.toThrow("etcdserver: invalid sort option");
  }
  await expect(one.put("", "x")).rejects.toThrow("etcdserver: key is not provided");
});

test("two proxies that count in turn never lose a step", async () => {
  await one.put(key, "0");
  const add = async (client: Client) => {
    for (let i = 0; i < 15; i++) {
      for (;;) {
        const entry = (await client.get(key))!;
        const next = String(Number(entry.text()) + 1);
        const { succeeded } = await client.txn().when(version(key).is(entry.version)).do((t) => t.put(key, next))
          .commit();
        if (succeeded) break;
      }
    }
  };
  await Promise.all([add(one), add(other), add(one)]);
  expect((await direct.get(key))?.text()).toBe("45");
});

test("a proxy that ends gives its keys back", async () => {
  const third = await startProxy(member.url, { leasingPrefix: PREFIX });
  await own(third.connect());
  await third.stop();
  expect(await owns()).toBe(false);
});
