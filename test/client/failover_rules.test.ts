/** The invariants of client/failover, on a simulated clock, with members that record what they get. */

import { afterEach, beforeEach, describe, expect, jest, test } from "bun:test";
import { Auth, KV } from "../../src/client/messages/mod.ts";
import { type CallerOptions, Client, EtcdError, type Transport } from "../../src/client/mod.ts";

const NO_LEADER = new EtcdError("UNAVAILABLE", "etcdserver: no leader");
const RESPONSE = KV.put.response.encode({ header: { revision: 1n } });
const LATENCY_MS = 10;

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

async function advance(ms: number): Promise<void> {
  for (let passedMs = 0;; passedMs += LATENCY_MS) {
    for (let turn = 0; turn < 200; turn++) await undefined;
    if (passedMs >= ms) return;
    jest.advanceTimersByTime(LATENCY_MS);
  }
}

/** A client that has made one call. `requests` gets the value of each put that a member accepts, and other methods' names. */
async function start(urlCount: number, isGrpc: boolean, options: CallerOptions = {}) {
  const cluster = { isUp: true, hasLeader: true, sendsHeartbeats: true, token: "1" }, requests: string[] = [];
  const respond = (method: string, headers: Map<string, string>, request: Uint8Array) => {
    if (!cluster.isUp) return new EtcdError("UNAVAILABLE", "connection refused", { isUnsent: true });
    if (method === "Authenticate") return Auth.authenticate.response.encode({ token: cluster.token });
    if ((headers.get("token") ?? cluster.token) !== cluster.token) {
      return new EtcdError("UNAUTHENTICATED", "etcdserver: invalid auth token");
    }
    requests.push(method === "Put" ? new TextDecoder().decode(KV.put.request.decode(request).value) : method);
    return headers.has("hasleader") && !cluster.hasLeader ? NO_LEADER : RESPONSE;
  };
  const transport = (endpoint: string): Transport => ({
    endpoint,
    isBidirectional: isGrpc,
    isConnected: isGrpc || undefined,
    tellsUnsent: true,
    mayRepeat: false,
    another: () => transport(endpoint),
    canListen: isGrpc,
    listen(onHeartbeat) {
      Object.assign(this, { canListen: false });
      setInterval(() => cluster.sendsHeartbeats && cluster.hasLeader && onHeartbeat(), 2000);
    },
    close() {},
    open(path, headers, listener) {
      const method = path.split("/")[2];
      const send = (request: Uint8Array) => {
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
  await Promise.all([etcd.get("a"), advance(100)]);
  requests.length = 0;
  return { etcd, cluster, requests, values: () => requests.filter((text) => !/^[A-Z]/.test(text)) };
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
    const { etcd, cluster, values } = await start(urlCount, isGrpc, { user: "ann", password: "secret" }), puts = [];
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
    const { etcd, cluster, values } = await start(urlCount, isGrpc), outcomes: unknown[] = [];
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

  test("a client that writes now and then sends no probe", async () => {
    const { etcd, requests } = await start(urlCount, isGrpc);
    for (const value of ["1", "2", "3"]) {
      await Promise.all([etcd.put("k", value), advance(urlCount === 1 ? 8000 : 4000)]);
    }
    expect(requests).toEqual(["1", "2", "3"]);
  });
});
