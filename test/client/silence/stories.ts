/**
 * A client leaves an endpoint that stops responding without closing its connections. It sends no probe to one that is only
 * idle.
 */

import { expect } from "bun:test";
import { ConnectTransport } from "../../../src/client/connect_transport.ts";
import { connect as connectGrpc, GrpcTransport, openTransports } from "../../../src/client/grpc/mod.ts";
import { Cluster, KV } from "../../../src/client/messages/mod.ts";
import { Caller, Client, connect, type Transport } from "../../../src/client/mod.ts";
import { delay, until } from "../../harness/until.ts";
import { FreezingProxy } from "./freezing_proxy.ts";

interface Story {
  readonly title: string;
  run(memberUrl: string): Promise<void>;
}

interface Scene {
  /** It uses the first of its two endpoints. Both lead to the same member. */
  readonly etcd: Client;
  readonly first: FreezingProxy;
  /** No other story uses it. */
  readonly key: string;
  readonly memberUrl: string;
  /** Freezes the first endpoint, and lets the second one serve. */
  silence(): void;
}

export const STORIES: Story[] = [];

function story(title: string, run: Story["run"]): void {
  STORIES.push({ title, run });
}

for (const [name, open] of Object.entries({ "over Connect": connect, "over gRPC": connectGrpc })) {
  const withTwoEndpoints = (title: string, run: (scene: Scene) => Promise<void>) =>
    story(`${name}, ${title}`, async (memberUrl) => {
      const first = await FreezingProxy.start(memberUrl);
      const second = await FreezingProxy.start(memberUrl);
      // Otherwise the client could choose the second endpoint before the story begins.
      second.freeze();
      const silence = () => {
        first.freeze();
        second.thaw();
      };
      await using etcd = open([first.url, second.url]);
      await etcd.get("a");
      await run({ etcd, first, key: `${name}, ${title}`, memberUrl, silence });
    });

  withTwoEndpoints(
    "a read moves to the other endpoint, and takes watches and writes along",
    async ({ etcd, key, silence }) => {
      const watch = etcd.watch(key);
      await watch.begun;
      silence();
      expect(await etcd.get(key)).toBeUndefined();
      await etcd.put(key, "1");
      expect((await watch.next()).value).toMatchObject({ type: "put", entry: { version: 1 } });
    },
  );

  withTwoEndpoints("reads that give up at once still make the client move", async ({ etcd, key, silence }) => {
    silence();
    const isServed = () => etcd.list(key, { signal: AbortSignal.timeout(100) }).then(() => true, () => false);
    await until(isServed, "a read succeeds");
  });

  withTwoEndpoints(
    "a write that was sent is not repeated, and completes if the member wakes up",
    async ({ etcd, first, key, silence }) => {
      await etcd.put(key, "1");
      silence();
      const write = etcd.put(key, "2");
      expect((await etcd.get(key))?.version).toBeLessThan(3);
      first.thaw();
      await write;
      expect((await etcd.get(key))?.version).toBe(2);
    },
  );

  withTwoEndpoints(
    "a lock that was given up is not held when the member wakes up",
    async ({ etcd, first, key, memberUrl, silence }) => {
      const lease = await etcd.lease(600);
      const givenUp = new AbortController();
      await using other = open(memberUrl);
      const events = other.watch(key);
      await events.begun;
      silence();
      const lock = etcd.lock(key, { lease, signal: givenUp.signal }).catch(({ code }) => code);
      await until(() => first.isHolding, "the request is sent");
      const request = first.takeHeld();
      givenUp.abort();
      expect(await lock).toBe("CANCELED");
      // This read waits behind the canceled lock's search for its key.
      await etcd.get(key);
      await (await etcd.lock(key, { lease })).release();
      request();
      const types = [];
      while (types.length < 4) types.push((await events.next()).value?.type);
      expect(types).toEqual(["put", "delete", "put", "delete"]);
      expect([(await other.list(key)).length, lease.isHeld]).toEqual([0, true]);
    },
  );

  withTwoEndpoints(
    "a watch that begins at the silent endpoint is not given up",
    async ({ first, key, memberUrl, silence }) => {
      await using etcd = open([first.url, memberUrl], { connectTimeoutMs: 0 });
      await etcd.get(key);
      silence();
      expect(await etcd.watch(key).begun).toBeGreaterThan(0);
    },
  );

  withTwoEndpoints(
    "the first write of a client avoids a silent endpoint",
    async ({ first, key, memberUrl, silence }) => {
      silence();
      await using etcd = open([first.url, memberUrl], { user: "nobody", password: "authentication is off" });
      expect(await etcd.put(key, "1")).toBeGreaterThan(0);
    },
  );
}

story("a read leaves a member that responds to nothing but a plain health check", async (memberUrl) => {
  const stalled = "http://stalled.invalid";
  await using etcd = connect([stalled, memberUrl], {
    fetch: (url, init) => {
      if (!url.startsWith(stalled)) return fetch(url, init);
      const isPlain = url.endsWith("/Check") && (init.body as Uint8Array).length === 0;
      return isPlain ? fetch(url.replace(stalled, memberUrl), init) : new Promise(() => {});
    },
  });
  expect(await etcd.get("stalled")).toBeUndefined();
});

story(
  "while no member serves linearizable reads, other calls succeed within a command's timeout",
  async (memberUrl) => {
    const transports = openTransports([memberUrl, memberUrl], {});
    for (const transport of transports) {
      const open = transport.open.bind(transport);
      const silent = { send() {}, end() {}, pause() {}, resume() {}, cancel() {} };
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
);

story(
  "a write waits for the members that serve after a slow election, and avoids a stalled one",
  async (memberUrl) => {
    const transports = openTransports([memberUrl, memberUrl], {});
    const servesMs = performance.now() + 2500;
    const [stalled, slow] = transports;
    const open = slow.open.bind(slow);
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
);

story("over Connect, calls leave an etcd member, and fail if there is no other kind", async (memberUrl) => {
  const other = "http://etcd.invalid";
  const key = "wrong protocol";
  const options = {
    async fetch(url: string, init: RequestInit) {
      if (url.startsWith(other)) return new Response("404 page not found", { status: 404 });
      // The delay lets etcd win the race of the probes.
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
    await using mixed = connect([other, memberUrl], options);
    expect(await call(mixed)).toBeGreaterThan(0);
    for (const urls of [[other], [other, `${other}:2379`]]) {
      await using etcd = connect(urls, { ...options, connectTimeoutMs: 0 });
      expect(await call(etcd).catch(({ message }) => message)).toEndWith("for etcd, use keelson/grpc");
    }
  }
});

/** A client whose transport records the path of each call, and counts the messages that it receives. */
function recorded(transport: Transport) {
  const open = transport.open.bind(transport);
  const seen = { paths: [] as string[], messageCount: 0 };
  transport.open = (path, headers, listener) => {
    seen.paths.push(path);
    const onMessage = (bytes: Uint8Array) => (seen.messageCount++, listener.onMessage(bytes));
    return open(path, headers, { ...listener, onMessage });
  };
  return { etcd: new Client([transport], {}), seen };
}

for (const [name, Kind] of Object.entries({ "over Connect": ConnectTransport, "over gRPC": GrpcTransport })) {
  story(
    `${name}, an idle watch gets heartbeats, and neither it nor the next write causes a probe`,
    async (memberUrl) => {
      const { etcd, seen } = recorded(new Kind(memberUrl));
      await using _ = etcd;
      await etcd.watch(`${name}, idle`).begun;
      seen.paths.length = seen.messageCount = 0;
      await until(() => seen.messageCount >= 4, "four heartbeats arrive", { timeoutMs: 30_000 });
      await etcd.put("other", "");
      expect(seen.paths).toEqual([KV.put.path]);
    },
  );
}

story("over gRPC, heartbeats spare a client without a watch the probe", async (memberUrl) => {
  const { etcd, seen } = recorded(new GrpcTransport(memberUrl, {}));
  await using _ = etcd;
  await etcd.get("a");
  await delay(7000);
  await etcd.put("other", "");
  expect(seen.paths).toEqual([KV.range.path, KV.put.path]);
});
