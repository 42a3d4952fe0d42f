/** A `fetch` that resends a write, as a browser does, in front of two processes. */

import { afterAll, afterEach, expect, setSystemTime, test } from "bun:test";
import { connect } from "../../src/client/mod.ts";
import { SeenRequests } from "../../src/http/routes/central/seen_requests.ts";
import { startServer } from "../http/support.ts";

const server = await startServer();
afterAll(() => server.stop());
afterEach(() => setSystemTime());

const REPEATED = { code: "unavailable", message: "the first attempt may have been applied" };

/** Returns a process that checks keys with its own `SeenRequests`, and executes requests on the shared member. */
function startProcess(process: string) {
  const relay = { onClaim() {}, onProxyClaim() {}, noteIssuedPrefix() {}, send: () => Promise.resolve(false) };
  const seen = new SeenRequests({ id: 1n, process, relay });
  return async (url: string, init: RequestInit): Promise<Response> => {
    const headers = new Headers(init.headers);
    const key = headers.get("idempotency-key");
    if (key === null) return await fetch(url, init);
    headers.delete("idempotency-key");
    const { isFirst, prefix } = await seen.claim(key);
    const response = isFirst ? await fetch(url, { ...init, headers }) : Response.json(REPEATED, { status: 503 });
    return new Response(response.body, { status: response.status, headers: { "idempotency-prefix": prefix! } });
  };
}

test("an update that is resent after a restart is applied once, and reported as unknown", async () => {
  let running = startProcess("first");
  let restartCount = 0;
  await using etcd = connect(server.url, {
    async fetch(url, init) {
      const response = await running(url, init);
      if (!url.endsWith("/Txn") || ++restartCount > 1) return response;
      running = startProcess("second");
      return await running(url, init);
    },
  });
  const increment = () => etcd.update("counter", (entry) => String(Number(entry?.text() ?? 0) + 1));
  await expect(increment()).rejects.toMatchObject({ applied: "maybe" });
  expect((await increment()).text()).toBe("2");
});

test("a restart while the client is idle fails no write", async () => {
  let running = startProcess("first");
  await using etcd = connect(server.url, { fetch: (url, init) => running(url, init) });
  await etcd.put("idle", "1");
  running = startProcess("second");
  setSystemTime(Date.now() + 3000);
  await etcd.put("idle", "2");
  expect((await etcd.get("idle"))!.version).toBe(2);
});
