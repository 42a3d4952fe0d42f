/** Handles whose only endpoint goes away, and returns with the same store or with another. */

import { afterAll, expect, spyOn, test } from "bun:test";
import { connect as connectGrpc } from "../../src/client/grpc/mod.ts";
import { connect } from "../../src/client/mod.ts";
import { Watcher } from "../../src/client/watchers/watcher.ts";
import { Watch } from "../../src/client/messages/mod.ts";
import { delay, until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

const [old, fresh] = [await startServer(), await startServer()];
const [atOld, atFresh] = [connectGrpc(old.url), connectGrpc(fresh.url)];
afterAll(() => Promise.all([atOld.close(), atFresh.close()]).then(() => Promise.all([old.stop(), fresh.stop()])));
for (let i = 0; i < 50; i++) await atOld.put("ahead", "");

for (const [name, open] of Object.entries({ "over Connect": connect, "over gRPC": connectGrpc })) {
  test(`${name}, every handle notices that the store was replaced`, async () => {
    let proxy = await CuttingProxy.start(old.port);
    const { port } = proxy;
    const key = `${name}/theme`;
    await using etcd = open(proxy.url);
    await etcd.put(key, "old");
    const settings = await etcd.observe({ key });
    const watch = etcd.watch({ key });
    await watch.begun;
    const election = etcd.election(`${name} office`);
    const leaders = election.observe();
    const leadership = await election.campaign("old", { ttl: 600 });
    await leaders.next();
    const nextLeader = leaders.next();
    await etcd.register(`${name}/service`, "here", { ttl: 600 });

    await atFresh.put(key, "new");
    await atFresh.election(`${name} office`).campaign("new");
    proxy.close();
    proxy = await CuttingProxy.start(fresh.port, port);
    expect((await watch.next()).value).toMatchObject({ type: "reset", entries: [{ key, version: 1 }] });
    expect((await nextLeader).value?.text()).toBe("new");
    await until(() => settings.get(key)?.text() === "new", "the map follows");
    await until(() => leadership.lost.aborted, "the leader is told");
    await until(async () => await atFresh.get(`${name}/service`) !== undefined, "the service is registered again");
    await atFresh.put(key, "newer");
    expect((await watch.next()).value).toMatchObject({ type: "put", entry: { version: 2 } });
    await etcd.close();
    proxy.close();
  });

  test(`${name}, a lock that could not be released does not block the next one`, async () => {
    let proxy = await CuttingProxy.start(old.port);
    const { port } = proxy;
    const key = `${name}/unreleased`;
    await using etcd = open(proxy.url, { connectTimeoutMs: 0 });
    const first = await etcd.lock(key, { ttl: 600 });
    proxy.close();
    await expect(first.release()).rejects.toMatchObject({ code: "UNAVAILABLE" });
    proxy = await CuttingProxy.start(old.port, port);
    const second = await etcd.lock(key);
    expect((await atOld.list(key)).map(({ key }) => key)).toEqual([second.key]);
    await etcd.close();
    proxy.close();
  });

  test(`${name}, a lease that outlasts an outage keeps no lock that was released or given up meanwhile`, async () => {
    let proxy = await CuttingProxy.start(old.port);
    const { port } = proxy;
    const key = `${name}/shared lease`;
    const givenUp = new AbortController();
    await using etcd = open(proxy.url, { connectTimeoutMs: 0 });
    const lease = await etcd.lease(600);
    const held = await etcd.lock(`${key}/held`, { lease });
    const other = await atOld.lock(`${key}/awaited`);
    const waiting = etcd.lock(`${key}/awaited`, { lease, signal: givenUp.signal }).catch(({ code }) => code);
    await until(async () => (await atOld.list(key)).length === 3, "it waits in line");
    proxy.close();
    givenUp.abort();
    const released = held.release();
    expect(await waiting).toBe("CANCELED");
    await expect(etcd.get(key)).rejects.toMatchObject({ code: "UNAVAILABLE" });
    await delay(100);
    proxy = await CuttingProxy.start(old.port, port);
    await released;
    expect(await atOld.get(held.key)).toBeUndefined();
    await until(async () => (await atOld.list(key)).length === 1, "the place in line is given up");
    expect([lease.isHeld, other.lost.aborted]).toEqual([true, false]);
    await etcd.close();
    proxy.close();
  });

  test(`${name}, observers with waitsForReady wait for a server that is not up yet`, async () => {
    let proxy = await CuttingProxy.start(old.port);
    const { port, url } = proxy;
    const key = `${name}/not up`;
    const options = { waitsForReady: true };
    proxy.close();
    await atOld.election(key).campaign("leader");
    await using etcd = open(url, { connectTimeoutMs: 0 });
    const both = Promise.all([etcd.observe(key, options), etcd.election(key).observe(options).next()]);
    await expect(etcd.get(key)).rejects.toMatchObject({ code: "UNAVAILABLE" });
    await delay(100);
    proxy = await CuttingProxy.start(old.port, port);
    const [map, leader] = await both;
    expect([map.size, leader.value?.text()]).toEqual([1, "leader"]);
    await etcd.close();
    proxy.close();
  });

  test(`${name}, the error of a member that dies gives no advice about TLS`, async () => {
    const proxy = await CuttingProxy.start(old.port);
    const { url } = proxy;
    await using etcd = open(url);
    await etcd.get("a");
    proxy.onRequest = (bytes) => bytes.includes("last words") && proxy.close();
    const { message } = await etcd.put(`${name}/dying`, "last words").catch((error) => error);
    expect(message).toStartWith(`request to ${url} failed: `);
    expect(message).not.toMatch(/TLS|https/);
  });

  test(`${name}, locks share one listener on their lease, since Node.js 20 warns of many`, async () => {
    await using etcd = open(old.url);
    const lease = await etcd.lease(600);
    const added = spyOn(lease.lost, "addEventListener");
    const locks = await Promise.all([1, 2, 3].map((i) => etcd.lock(`${name}/many ${i}`, { lease })));
    // The renewal has been listening since the grant.
    expect(added).not.toHaveBeenCalled();
    await locks[0].release();
    expect(locks.map(({ lost }) => lost.aborted)).toEqual([true, false, false]);
    await lease.revoke();
    expect(locks.map(({ lost }) => lost.aborted)).toEqual([true, true, true]);
  });

  test(`${name}, a lock's block may end after its client was closed`, async () => {
    const etcd = open(old.url);
    await using lock = await etcd.lock(`${name}/closed`);
    await etcd.close();
    expect(await atOld.get(lock.key)).toBeUndefined();
  });

  test(`${name}, handles outlast an outage that is longer than connectTimeoutMs`, async () => {
    let proxy = await CuttingProxy.start(old.port);
    const { port } = proxy;
    const key = `${name}/outage`;
    await using etcd = open(proxy.url, { connectTimeoutMs: 0 });
    const holder = await atOld.lock(key);
    const waiting = etcd.lock(key, { ttl: 600 });
    await until(async () => (await atOld.list(key)).length === 2, "the second waits in line");
    const settings = await etcd.observe({ key });
    const leaders = etcd.election(key).observe();
    await leaders.next();
    proxy.close();
    const nextLeader = leaders.next();
    await holder.release();
    await atOld.put(key, "meanwhile");
    await expect(etcd.get(key)).rejects.toMatchObject({ code: "UNAVAILABLE" });
    await delay(100);
    proxy = await CuttingProxy.start(old.port, port);
    expect((await nextLeader).value?.key).toBe((await waiting).key);
    await until(() => settings.has(key), "the map follows");
    await etcd.close();
    proxy.close();
  });
}

test.each([
  ["a member that lags continues it", { cluster_id: 1n, revision: 5n }, 9n, false],
  ["a store that went back ends it", { cluster_id: 1n, revision: 5n }, 5n, true],
  ["another cluster ends it, even at a higher revision", { cluster_id: 2n, revision: 20n }, 20n, true],
  ["a proxy that names no cluster continues it", { cluster_id: 0n, revision: 10n }, 9n, false],
])("a watcher at revision 9: %s", async (_, header, revision, hasEnded) => {
  const since = { cluster_id: 1n, member_id: 1n, revision: 9n, raft_term: 1n };
  const premise = { since, revisionNow: () => Promise.resolve(revision) };
  const watcher = new Watcher({ follow() {}, leave() {} }, { start_revision: 10n }, { premise });
  const { response } = Watch.watch;
  watcher.onCreated({}, response.decode(response.encode({ header, created: true })), "");
  await delay(0);
  expect(watcher.hasEnded).toBe(hasEnded);
});
