/** A member that is only slow, and a program that is too busy to read responses. Neither may cause much further load. */

import { afterAll, expect, test } from "bun:test";
import { connect as connectGrpc } from "../../src/client/grpc/mod.ts";
import { Lease } from "../../src/client/messages/mod.ts";
import { connect } from "../../src/client/mod.ts";
import { delay } from "../harness/until.ts";
import { startServer } from "../http/support.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

const SLOW_MS = 3500;

const server = await startServer();
afterAll(() => server.stop());

/** Options for a client whose calls of `method` take long. `attempts` gets the signal of each. */
function slowAt(method: string, refusesCopies = false) {
  const attempts: AbortSignal[] = [];
  const slowFetch = async (url: string, init: RequestInit): Promise<Response> => {
    if (url.endsWith(`/${method}`)) {
      if (attempts.push(init.signal!) > 1 && refusesCopies) return new Response("", { status: 429 });
      await delay(SLOW_MS);
    }
    return await fetch(url, init);
  };
  return { attempts, options: { fetch: slowFetch } };
}

test.concurrent("a slow read completes at its first attempt, and the next one is sent once", async () => {
  const { attempts, options } = slowAt("Range");
  await using etcd = connect(server.url, options);
  await etcd.get("a");
  await etcd.get("a");
  expect(attempts[0].aborted).toBe(false);
  expect(attempts.length).toBeLessThanOrEqual(3);
}, 60_000);

test.concurrent("a slow login completes although its copy is refused", async () => {
  const { attempts, options } = slowAt("Authenticate", true);
  await using etcd = connect(server.url, { ...options, user: "nobody", password: "authentication is off" });
  expect(await etcd.get("a")).toBeUndefined();
  expect(attempts[0].aborted).toBe(false);
}, 60_000);

test.concurrent("slow renewals keep a lease", async () => {
  const { attempts, options } = slowAt("KeepAlive");
  await using etcd = connect(server.url, options);
  const lease = await etcd.lease(12);
  await delay(4500 + SLOW_MS);
  expect([attempts[0].aborted, lease.isHeld]).toEqual([false, true]);
}, 60_000);

test.concurrent("a read at a silent member is completed by its copy, and then canceled", async () => {
  let silent: AbortSignal | undefined;
  await using etcd = connect(server.url, {
    fetch: (url, init) => (silent ??= init.signal!) === init.signal ? new Promise(() => {}) : fetch(url, init),
  });
  expect(await etcd.get("a")).toBeUndefined();
  expect(silent!.aborted).toBe(true);
}, 60_000);

test("a repeated grant leaves one lease", async () => {
  let grantCount = 0;
  await using etcd = connect(server.url, {
    async fetch(url, init) {
      const response = await fetch(url, init);
      return url.endsWith("/LeaseGrant") && grantCount++ % 2 === 0 ? new Response("", { status: 502 }) : response;
    },
  });
  const count = async () => (await etcd.call(Lease.leases, {})).leases.length;
  const before = await count();
  await etcd.put("put", "", { ttl: 600 });
  await etcd.update("update", () => "", { ttl: 600 });
  expect((await etcd.lease(600)).ttl).toBe(600);
  expect(await count() - before).toBe(3);
}, 60_000);

test("a program that stalls while it probes opens no further connection", async () => {
  const proxy = await CuttingProxy.start(server.port);
  using _ = { [Symbol.dispose]: () => proxy.close() };
  await using etcd = connectGrpc(proxy.url);
  await etcd.get("a");
  proxy.freeze();
  const read = etcd.get("a");
  await delay(800);
  Bun.sleepSync(2300);
  await delay(50);
  proxy.thaw();
  await read;
  expect(proxy.acceptedCount).toBe(1);
}, 60_000);
