/** The invariants of client/failover, on a simulated clock, with members that record what they get. */

import { afterEach, beforeEach, describe, expect, jest, test } from "bun:test";
import { Auth, KV } from "../../src/client/messages/mod.ts";
import { type CallerOptions, Client, EtcdError, type Transport } from "../../src/client/mod.ts";

const NO_LEADER = new EtcdError("UNAVAILABLE", "etcdserver: no leader");
const RESPONSE = KV.put.response.encode({ header: { revision: 1n } });
const LATENCY_MS = 10;
const HEARTBEAT_MS = 2000;

const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

/** What any client of a test has done against an invariant. */
const violations: string[] = [];

beforeEach(() => void jest.useFakeTimers());
afterEach(() => {
  jest.useRealTimers();
  expect(violations.splice(0)).toEqual([]);
});

async function advance(ms: number): Promise<void> {
  for (let passedMs = 0;; passedMs += LATENCY_MS) {
    for (let turn = 0; turn < 200; turn++) await undefined;
    if (passedMs >= ms) return;
    jest.advanceTimersByTime(LATENCY_MS);
  }
}

/**
 * A client that has made one call. `requests` gets the value of each put that a member accepts, and other methods' names.
 * `lost` gets the methods that reach a connection in `cluster.silent`, which are numbered in the order of their creation.
 */
async function start(urlCount: number, isGrpc: boolean, options: CallerOptions = {}) {
  const cluster = { isUp: true, hasLeader: true, sendsHeartbeats: true, token: "1", silent: new Set<number>() };
  const requests: string[] = [];
  const lost: string[] = [];
  /** The values of the puts that were called and have neither been sent nor failed, by key. */
  const unsent = new Map<string, string[]>();
  let connectionCount = 0;
  let heartbeatMs = -Infinity;
  const checkInvariants = (method: string, request: Uint8Array) => {
    if (method === "Check" && performance.now() < heartbeatMs + HEARTBEAT_MS) violations.push("a needless probe");
    if (method !== "Put") return;
    const { key, value } = KV.put.request.decode(request);
    const earliest = unsent.get(text(key))?.shift();
    if (earliest !== text(value)) violations.push(`${text(value)} passes ${earliest}`);
  };
  const respond = (method: string, headers: Map<string, string>, request: Uint8Array) => {
    if (!cluster.isUp) return new EtcdError("UNAVAILABLE", "connection refused", { isUnsent: true });
    if (method === "Authenticate") return Auth.authenticate.response.encode({ token: cluster.token });
    if ((headers.get("token") ?? cluster.token) !== cluster.token) {
      return new EtcdError("UNAUTHENTICATED", "etcdserver: invalid auth token");
    }
    checkInvariants(method, request);
    requests.push(method === "Put" ? text(KV.put.request.decode(request).value) : method);
    return headers.has("hasleader") && !cluster.hasLeader ? NO_LEADER : RESPONSE;
  };
  const transport = (endpoint: string, number = connectionCount++): Transport => ({
    endpoint,
    isBidirectional: isGrpc,
    isConnected: isGrpc || undefined,
    tellsUnsent: true,
    mayRepeat: false,
    another: () => transport(endpoint),
    canListen: isGrpc,
    listen(onHeartbeat) {
      Object.assign(this, { canListen: false });
      setInterval(() => {
        if (!cluster.sendsHeartbeats || !cluster.hasLeader || cluster.silent.has(number)) return;
        heartbeatMs = performance.now();
        onHeartbeat();
      }, HEARTBEAT_MS);
    },
    close() {},
    open(path, headers, listener) {
      const method = path.split("/")[2];
      const send = (request: Uint8Array) => {
        if (cluster.silent.has(number)) return void lost.push(method);
        const response = respond(method, new Map(headers), request);
        if (!cluster.isUp) return queueMicrotask(() => listener.onEnd(response as EtcdError));
        setTimeout(() => {
          if (response instanceof EtcdError) return listener.onEnd(response);
          listener.onMessage(response);
          listener.onEnd(undefined);
        }, method === "Check" ? 3 * LATENCY_MS : LATENCY_MS);
      };
      return { send, end() {}, pause() {}, resume() {}, cancel() {} };
    },
  });
  const etcd = new Client(Array.from({ length: urlCount }, (_, i) => transport(`m${i}`)), options);
  const put = etcd.put.bind(etcd);
  etcd.put = (key: string, value: string, options) => {
    unsent.set(key, [...unsent.get(key) ?? [], value]);
    return put(key, value, options).finally(() => unsent.set(key, unsent.get(key)!.filter((one) => one !== value)));
  };
  await Promise.all([etcd.get("a"), advance(100)]);
  requests.length = 0;
  return { etcd, cluster, requests, lost, values: () => requests.filter((name) => !/^[A-Z]/.test(name)) };
}

describe.each([[1, true], [1, false], [3, true], [3, false]])("with %d URLs (gRPC: %p)", (urlCount, isGrpc) => {
  test("a write after a quiet time is not passed by a later read or write", async () => {
    const { etcd, cluster, requests } = await start(urlCount, isGrpc);
    cluster.sendsHeartbeats = false;
    await advance(6000);
    await Promise.all([etcd.put("k", "running"), etcd.get("a").then(() => etcd.put("k", "done")), advance(100)]);
    expect(requests.filter((name) => name !== "Check")).toEqual(["running", "Range", "done"]);
  });

  test("a put that waits for its lease is passed only by writes of other keys", async () => {
    const { etcd, requests } = await start(urlCount, isGrpc);
    const writes = [etcd.put("k", "1", { ttl: 60 }), etcd.put("other", "2"), etcd.delete("k"), etcd.put("k", "3")];
    await Promise.all([...writes, advance(100)]);
    expect(requests).toEqual(["LeaseGrant", "2", "1", "DeleteRange", "3"]);
  });

  test.each(["an outage", "a new login"])("writes keep their order through %s", async (cause) => {
    const { etcd, cluster, values } = await start(urlCount, isGrpc, { user: "ann", password: "secret" });
    const puts = [];
    if (cause === "an outage") cluster.isUp = false;
    else cluster.token = "2";
    for (let i = 0; i < 40; i++) {
      puts.push(etcd.put("k", String(i)));
      await advance(i % 2 * 2 * LATENCY_MS);
      if (i === 29) cluster.isUp = true;
    }
    await Promise.all([...puts, advance(1000)]);
    expect(values()).toEqual(puts.map((_, i) => String(i)));
  });

  test("a write that waits for servers does not extend the time limit of a later one", async () => {
    const { etcd, cluster } = await start(urlCount, isGrpc, { connectTimeoutMs: 500 });
    cluster.isUp = false;
    const first = etcd.put("k", "1", { waitsForReady: true });
    const [code] = await Promise.all([etcd.put("k", "2").catch(({ code }) => code), advance(2000)]);
    expect(code).toBe("UNAVAILABLE");
    cluster.isUp = true;
    await Promise.all([first, advance(500)]);
  });

  test("without a quorum, what a member can serve or refuse does not wait, not even behind a held write", async () => {
    const { etcd, cluster, values } = await start(urlCount, isGrpc);
    const outcomes: unknown[] = [];
    cluster.hasLeader = false;
    await advance(6000);
    await Promise.all([etcd.delete("k", { requiresLeader: true }).catch(() => {}), advance(1000)]);
    void etcd.put("k", "held");
    void etcd.put("k", "refused", { requiresLeader: true }).catch(({ reason }) => outcomes.push(reason));
    await advance(150);
    const success = [{ request_range: { key: Uint8Array.of(1), serializable: true } }];
    void etcd.call(KV.txn, { success }).then(() => outcomes.push("served"));
    await advance(150);
    expect([outcomes, values()]).toEqual([["NO_LEADER", "served"], ["held", "refused"]]);
    await etcd.close();
  });

  test("a transaction with an async branch keeps its place before later writes", async () => {
    const { etcd, cluster, requests } = await start(urlCount, isGrpc);
    cluster.sendsHeartbeats = false;
    await advance(6000);
    const txn = etcd.txn().do(async (t) => {
      for (const key of ["a", "b", "k"]) t.put(key, await Promise.resolve("running"));
    });
    await Promise.all([etcd.put("k", "new"), txn.commit(), etcd.put("k", "done"), advance(200)]);
    expect(requests.filter((name) => name !== "Check")).toEqual(["new", "Txn", "done"]);
  });

  test("a branch that awaits later writes, or fails, holds none of them back", async () => {
    const { etcd, requests } = await start(urlCount, isGrpc);
    const waiting = etcd.txn().do(async (t) => t.put("k", `${await etcd.put("a", "1")} ${await etcd.put("a", "3")}`));
    const failing = etcd.txn().do((_) => Promise.reject(new Error("no value")));
    const commits = [waiting.commit(), failing.commit().catch(({ message }) => message)];
    const [, message] = await Promise.all([...commits, etcd.put("b", "2"), advance(200)]);
    expect([message, requests]).toEqual(["no value", ["1", "2", "3", "Txn"]]);
  });

  test("a transaction that is refused before it is sent gives up its place", async () => {
    const { etcd, values } = await start(urlCount, isGrpc, { requestSizeMax: 100 });
    const txn = etcd.txn().do(async (t) => t.put("k", await Promise.resolve("x".repeat(100))));
    const [code] = await Promise.all([txn.commit().catch(({ code }) => code), etcd.put("k", "1"), advance(200)]);
    expect([code, values()]).toEqual(["RESOURCE_EXHAUSTED", ["1"]]);
  });

  test.each([{}, { requiresLeader: true }])(
    "a write with %j avoids a member that a read has found silent",
    async (options) => {
      const { etcd, cluster, lost, values } = await start(urlCount, isGrpc);
      cluster.silent.add(0);
      const read = etcd.get("a");
      await advance(1100);
      await Promise.all([read, etcd.put("k", "1"), etcd.put("k", "2", options), advance(3000)]);
      expect([lost.filter((name) => name === "Put"), values()]).toEqual([[], ["1", "2"]]);
    },
  );

  test("a client that writes now and then sends no probe", async () => {
    const { etcd, requests } = await start(urlCount, isGrpc);
    for (const value of ["1", "2", "3"]) {
      await Promise.all([etcd.put("k", value), advance(urlCount === 1 ? 8000 : 4000)]);
    }
    expect(requests).toEqual(["1", "2", "3"]);
  });
});

test.each([{}, { requiresLeader: true }])(
  "a write with %j avoids the only URL's member when its heartbeats stop",
  async (options) => {
    const { etcd, cluster, lost, values } = await start(1, true);
    await advance(6000);
    cluster.silent.add(0);
    await advance(3000);
    await Promise.all([etcd.put("k", "1", options), advance(3000)]);
    expect([lost, values()]).toEqual([["Check"], ["1"]]);
  },
);

test("a serializable transaction neither waits for a silent member's probe nor sends a held write there", async () => {
  const { etcd, cluster, lost, values } = await start(1, true);
  await advance(6000);
  cluster.silent.add(0);
  await advance(3000);
  const put = etcd.put("k", "1");
  const success = [{ request_range: { key: Uint8Array.of(1), serializable: true } }];
  await advance(1000);
  const txn = etcd.call(KV.txn, { success });
  await advance(LATENCY_MS);
  expect(lost).toEqual(["Check", "Txn"]);
  await Promise.all([put, txn, advance(3000)]);
  expect(values()).toEqual(["1"]);
});

test("a connection that has just failed is no longer trusted, so a write waits until its member has a leader", async () => {
  const { etcd, cluster, values } = await start(1, true);
  cluster.hasLeader = false;
  await Promise.all([etcd.delete("k", { requiresLeader: true }).catch(() => {}), advance(2 * LATENCY_MS)]);
  const put = etcd.put("k", "1");
  await advance(1000);
  expect(values()).toEqual([]);
  cluster.hasLeader = true;
  await Promise.all([put, advance(1000)]);
  expect(values()).toEqual(["1"]);
});

test.each([true, false])("a read does not move to a rival that serves only one probe (gRPC: %p)", async (isGrpc) => {
  const { etcd, cluster, requests, lost } = await start(2, isGrpc);
  cluster.silent.add(0);
  void etcd.get("a").catch(() => {});
  while (!requests.includes("Check")) await advance(LATENCY_MS);
  cluster.silent.add(1);
  await advance(1000);
  expect(lost).toEqual(["Range", "Check", "Check"]);
  await etcd.close();
});
