/** A client of two endpoints, of which the first stops responding without closing its connections. */

import { afterAll, expect, test } from "bun:test";
import { connect as connectGrpc, openTransports } from "../../src/client/grpc/mod.ts";
import { Cluster, KV } from "../../src/client/messages/mod.ts";
import { Caller, type Client, connect } from "../../src/client/mod.ts";
import { delay, until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

const server = await startServer();
afterAll(() => server.stop());

for (const [name, open] of Object.entries({ "over Connect": connect, "over gRPC": connectGrpc })) {
  const story = (title: string, run: (etcd: Client, first: CuttingProxy, key: string) => Promise<void>) =>
    test.concurrent(`${name}, ${title}`, async () => {
      const first = await CuttingProxy.start(server.port), second = await CuttingProxy.start(server.port);
      // The endpoints trade places. On a busy machine the client would otherwise choose the second before the story begins.
      second.freeze();
      first.onFreeze = () => second.thaw();
      const etcd = open([first.url, second.url]);
      try {
        await etcd.get("a");
        await run(etcd, first, `${name}, ${title}`);
      } finally {
        await etcd.close();
        first.close();
        second.close();
      }
    });

  story("a read moves to the other endpoint, and takes watches and writes along", async (etcd, first, key) => {
    const watch = etcd.watch(key);
    await watch.begun;
    first.freeze();
    expect(await etcd.get(key)).toBeUndefined();
    await etcd.put(key, "1");
    expect((await watch.next()).value).toMatchObject({ type: "put", entry: { version: 1 } });
  });

  story("reads that give up at once still make the client move", async (etcd, first, key) => {
    first.freeze();
    const isServed = () => etcd.list(key, { signal: AbortSignal.timeout(100) }).then(() => true, () => false);
    await until(isServed, "a read succeeds");
  });

  story("a write that was sent is not repeated, and completes if the member wakes up", async (etcd, first, key) => {
    await etcd.put(key, "1");
    first.freeze();
    const write = etcd.put(key, "2");
    expect((await etcd.get(key))?.version).toBeLessThan(3);
    first.thaw();
    await write;
    expect((await etcd.get(key))?.version).toBe(2);
  });

  story("a lock that was given up is not held when the member wakes up", async (etcd, first, key) => {
    const lease = await etcd.lease(600), givenUp = new AbortController();
    await using other = open(server.url);
    const events = other.watch(key);
    await events.begun;
    first.freeze();
    const lock = etcd.lock(key, { lease, signal: givenUp.signal }).catch(({ code }) => code);
    await until(() => first.isHolding, "the request is sent");
    const request = first.takeHeld();
    givenUp.abort();
    expect(await lock).toBe("CANCELED");
    // Its turn comes after the first one has looked for its key.
    await etcd.get(key);
    await (await etcd.lock(key, { lease })).release();
    request();
    const types = [];
    while (types.length < 4) types.push((await events.next()).value?.type);
    expect(types).toEqual(["put", "delete", "put", "delete"]);
    expect([(await other.list(key)).length, lease.isHeld]).toEqual([0, true]);
  });

  story("a watch that begins at the silent endpoint is not given up", async (_, first, key) => {
    await using etcd = open([first.url, server.url], { connectTimeoutMs: 0 });
    await etcd.get(key);
    first.freeze();
    expect(await etcd.watch(key).begun).toBeGreaterThan(0);
  });

  story("the first write of a client avoids a silent endpoint", async (_, first, key) => {
    first.freeze();
    await using etcd = open([first.url, server.url], { user: "nobody", password: "authentication is off" });
    expect(await etcd.put(key, "1")).toBeGreaterThan(0);
  });

  test.concurrent(`${name}, the error of a member that dies gives no advice about TLS`, async () => {
    const proxy = await CuttingProxy.start(server.port);
    const { url } = proxy;
    await using etcd = open(url);
    await etcd.get("a");
    proxy.freeze();
    const write = etcd.put("a", "1").catch((error) => error);
    await until(() => proxy.isHolding, "the write is sent");
    proxy.close();
    expect((await write).message).toStartWith(`request to ${url} failed: `);
    expect((await write).message).not.toMatch(/TLS|https/);
  });
}

test.concurrent("a read leaves a member that responds to nothing but a plain health check", async () => {
  const stalled = "http://stalled.invalid";
  await using etcd = connect([stalled, server.url], {
    fetch: (url, init) => {
      if (!url.startsWith(stalled)) return fetch(url, init);
      const isPlain = url.endsWith("/Check") && (init.body as Uint8Array).length === 0;
      return isPlain ? fetch(url.replace(stalled, server.url), init) : new Promise(() => {});
    },
  });
  expect(await etcd.get("stalled")).toBeUndefined();
});

test.concurrent(
  "while no member serves linearizable reads, other calls succeed within a command's timeout",
  async () => {
    const transports = openTransports([server.url, server.url], {});
    for (const transport of transports) {
      const open = transport.open.bind(transport),
        silent = { send() {}, end() {}, pause() {}, resume() {}, cancel() {} };
      transport.open = (path, ...rest) => path.endsWith("/Check") ? silent : open(path, ...rest);
    }
    const caller = new Caller(transports, {});
    try {
      const list = await caller.call(Cluster.memberList, { linearizable: false }, {
        signal: AbortSignal.timeout(5000),
      });
      expect(list.members).toHaveLength(1);
    } finally {
      caller.close();
    }
  },
  20_000,
);

test.concurrent(
  "a write waits for the members that serve after a slow election, and avoids a stalled one",
  async () => {
    const transports = openTransports([server.url, server.url], {}), servesMs = performance.now() + 2500;
    const [stalled, slow] = transports, open = slow.open.bind(slow);
    stalled.open = () => ({ send() {}, end() {}, pause() {}, resume() {}, cancel() {} });
    slow.open = (path, headers, listener) =>
      open(path, headers, {
        onMessage: (message) =>
          setTimeout(() => listener.onMessage(message), Math.max(0, servesMs - performance.now())),
        onEnd: (error) => setTimeout(() => listener.onEnd(error), Math.max(0, servesMs - performance.now()) + 5),
      });
    const caller = new Caller(transports, {});
    try {
      const { header } = await caller.call(KV.put, { key: Uint8Array.of(1) }, { signal: AbortSignal.timeout(12_000) });
      expect(header!.revision).toBeGreaterThan(1n);
    } finally {
      caller.close();
    }
  },
  20_000,
);

test.concurrent("over Connect, calls leave an etcd member, and fail if there is no other kind", async () => {
  const other = "http://etcd.invalid", key = "wrong protocol";
  const options = {
    async fetch(url: string, init: RequestInit) {
      if (url.startsWith(other)) return new Response("404 page not found", { status: 404 });
      // So that etcd wins the race of the probes.
      if (url.endsWith("/Check")) await delay(300);
      return await fetch(url, init);
    },
  };
  const calls = [
    (etcd: Client) => etcd.put(key, ""),
    (etcd: Client) => etcd.get(key).then((entry) => entry?.version),
    (etcd: Client) => etcd.watch(key).begun,
  ];
  for (const call of calls) {
    await using mixed = connect([other, server.url], options);
    expect(await call(mixed)).toBeGreaterThan(0);
    for (const urls of [[other], [other, `${other}:2379`]]) {
      await using etcd = connect(urls, { ...options, connectTimeoutMs: 0 });
      expect(await call(etcd).catch(({ message }) => message)).toEndWith("for etcd, use keelson/grpc");
    }
  }
});
