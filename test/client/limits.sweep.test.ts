/** Handles that meet a limit of the server, or a slow one. */

import { afterAll, expect, spyOn, test } from "bun:test";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { connect as connectGrpc } from "../../src/client/grpc/mod.ts";
import { Namespaces } from "../../src/client/messages/mod.ts";
import { connect, EtcdError } from "../../src/client/mod.ts";
import { Watcher } from "../../src/client/watchers/watcher.ts";
import { connectErrorContent } from "../../src/http/routes/mod.ts";
import { ownError } from "../../src/transport/rpc/call/errors.ts";
import { until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

const server = await startServer();
const other = connect(server.url);
afterAll(() => other.close().then(() => server.stop()));

const RATE_LIMIT = JSON.parse(utf8Text(connectErrorContent(ownError("RATE_LIMIT_EXCEEDED")).body!));

/** A client whose next call of a method can be refused. */
function refusable(error: object) {
  const refused = new Set<string>();
  const etcd = connect(server.url, {
    fetch: (url, init) =>
      refused.delete(url.slice(url.lastIndexOf("/") + 1))
        ? Promise.resolve(Response.json(error, { status: 429 }))
        : fetch(url, init),
  });
  return { etcd, refused };
}

test("a rate limit refuses the first watch, and only delays one that joins a stream", async () => {
  const { etcd, refused } = refusable(RATE_LIMIT);
  await using _ = etcd;
  refused.add("Watch");
  expect(await etcd.watch("new").begun.catch(({ message }) => message)).toBe(RATE_LIMIT.message);
  const watches = [etcd.watch("throttled")];
  await watches[0].begun;
  refused.add("Change");
  await watches[watches.push(etcd.watch("throttled")) - 1].begun;
  await other.put("throttled", "1");
  for (const watch of watches) expect((await watch.next()).value).toMatchObject({ type: "put" });
  expect(refused.size).toBe(0);
});

test("a lock waits in its queue, and leaves it, through a rate limit", async () => {
  const { etcd, refused } = refusable(RATE_LIMIT);
  await using _ = etcd;
  const lease = await etcd.lease(600);
  const first = await other.lock("queue");
  refused.add("Range");
  const second = etcd.lock("queue", { lease });
  await until(() => refused.size === 0, "the read of the queue is refused");
  await first.release();
  const held = await second;
  refused.add("Txn");
  await held.release();
  expect(await other.list("queue/")).toEqual([]);
});

test("a registration whose watch was refused still notices that its key is deleted", async () => {
  const { etcd, refused } = refusable({ code: "resource_exhausted", message: "not now" });
  await using _ = etcd;
  refused.add("Watch");
  await etcd.register("service", "here", { ttl: 600 });
  await until(() => refused.size === 0, "the watch is refused");
  await other.delete("service");
  await until(async () => await other.get("service") !== undefined, "it is registered again");
});

test("over Connect, a tenant can use all of its watchers, and only one more is refused", async () => {
  await other.call(Namespaces.create, { name: utf8("few"), prefix: utf8("few/"), limits: { watchers: 3n } });
  await using etcd = connect(server.url);
  const watches = [etcd.watch("few/"), etcd.watch("few/")];
  await Promise.all(watches.map(({ begun }) => begun));
  watches.push(etcd.watch("few/"));
  await watches[2].begun;
  expect(await etcd.watch("few/").next().catch(({ message }) => message)).toEndWith("is limited to 3 watchers");
  await other.put("few/a", "1");
  for (const watch of watches) expect((await watch.next()).value).toMatchObject({ type: "put" });
});

test("a running watch that meets the limit of watchers when it reconnects waits for room", async () => {
  await other.call(Namespaces.create, { name: utf8("full"), prefix: utf8("full/"), limits: { watchers: 1n } });
  for (const open of [connect, connectGrpc]) {
    const proxy = await CuttingProxy.start(server.port);
    const rival = connect(server.url);
    await using etcd = open(proxy.url);
    const refused = spyOn(Watcher.prototype, "onCanceled");
    const map = await etcd.observe("full/");
    const follows = async (value: string) => {
      await other.put("full/a", value);
      await until(() => map.isCurrent && map.get("full/a")?.text() === value, "the map follows");
    };
    await follows("before");
    proxy.cut();
    proxy.freeze();
    await until(() => rival.watch("full/").begun.then(() => true, () => false), "another client has the only watcher");
    refused.mockClear();
    proxy.thaw();
    await until(() => refused.mock.calls.length >= 2, "it is refused again");
    refused.mockRestore();
    expect([map.isCurrent, map.size]).toEqual([false, 1]);
    await rival.close();
    await follows("after");
    await etcd.close();
    proxy.close();
  }
});

test("release and close revoke through a rate limit", async () => {
  const { etcd, refused } = refusable(RATE_LIMIT);
  const [first] = await Promise.all([etcd.lock("revoked/1", { ttl: 600 }), etcd.lock("revoked/2", { ttl: 600 })]);
  for (const [end, left] of [[() => first.release(), 1], [() => etcd.close(), 0]] as const) {
    refused.add("LeaseRevoke");
    await end();
    expect([refused.size, await other.count("revoked/")]).toEqual([0, left]);
  }
});

test("close revokes many leases on few connections", async () => {
  let count = 0;
  let countMax = 0;
  const etcd = connect(server.url, {
    fetch(url, init) {
      if (!url.endsWith("/LeaseRevoke")) return fetch(url, init);
      countMax = Math.max(countMax, ++count);
      return fetch(url, init).finally(() => count--);
    },
  });
  await Promise.all(
    Array.from({ length: 40 }, async (_, i) => etcd.put(`many/${i}`, "", { lease: await etcd.lease(600) })),
  );
  await etcd.close();
  expect([countMax <= 16, await other.count("many/")]).toEqual([true, 0]);
});

test("after a lost request, tryLock still takes a lock that its own lease has just released", async () => {
  let isLost = false;
  await using etcd = connect(server.url, {
    fetch: (url, init) =>
      url.endsWith("/Txn") && !isLost ? (isLost = true, Promise.reject(new Error("lost"))) : fetch(url, init),
  });
  const lease = await etcd.lease(600);
  for (let i = 0; i < 4; i++) {
    const lock = await etcd.tryLock("own", { lease });
    expect([lock?.lost.aborted, await etcd.tryLock("own", { lease })]).toEqual([false, undefined]);
    await lock!.release();
  }
});

test("a refusal proves nothing of a write that fetch may have sent before, unless every member would give it", async () => {
  const { etcd, refused } = refusable(RATE_LIMIT);
  await using _ = etcd;
  refused.add("Put");
  await expect(etcd.put("a", "")).rejects.toMatchObject({ reason: "RATE_LIMIT_EXCEEDED", applied: "maybe" });
  await expect(etcd.put("", "")).rejects.toMatchObject({ reason: "KEY_IS_NOT_PROVIDED", applied: "no" });
});

test("a lock's `lost` cancels a write in its read and in its queue", async () => {
  await using registration = await other.register("signaled", "");
  for (const status of ["NOT_FOUND", "ABORTED"] as const) {
    const signal = AbortSignal.abort(new EtcdError(status, "the lock is lost"));
    const writes = [1, 2].flatMap(() => [other.update("a", () => "", { signal }), registration.put("", { signal })]);
    const codes = await Promise.all(writes.map((write) => write.catch(({ code }) => code)));
    expect(codes).toEqual(writes.map(() => "CANCELED"));
  }
});

test("close does not wait for a token function that hangs", async () => {
  const tokens = ["unused"];
  const etcd = connect(server.url, { token: () => tokens.pop() ?? new Promise(() => {}) });
  const lease = await etcd.lease(600);
  await etcd.close();
  expect(lease.isHeld).toBe(false);
});

test("a TTL beyond 64 bits is refused", async () => {
  const calls = [other.put("huge", "", { ttl: Number.MAX_VALUE }), other.lease(1e19)];
  const codes = await Promise.all(calls.map((call) => call.catch(({ code }) => code)));
  expect(codes).toEqual(calls.map(() => "etcdserver: too large lease TTL"));
});
