/** A client with one URL. Its member goes silent, and the balancer passes only new connections to another. */

import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { connect as connectGrpc } from "../../src/client/grpc/mod.ts";
import { type Client, connect } from "../../src/client/mod.ts";
import { delay, until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";
import { execute } from "../processes/execute.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

const ROOT = join(import.meta.dirname, "../..");
/** Less than the 16 s after which pings or ordinary heartbeats would reveal the silence. */
const SOON_MS = 14_000;

/** Node.js 20 runs no TypeScript. */
const bundle = await (await Bun.build({ entrypoints: [join(ROOT, "src/client/mod.ts")] })).outputs[0].text();
const server = await startServer();
const direct = connectGrpc(server.url);
afterAll(() => direct.close().then(() => server.stop()));

async function startSite() {
  const member = await CuttingProxy.start(server.port);
  const balancer = await CuttingProxy.start(member.port);
  member.onFreeze = () => balancer.targetPort = server.port;
  return { member, balancer, [Symbol.dispose]: () => [balancer, member].forEach((proxy) => proxy.close()) };
}

for (const [name, open] of Object.entries({ "over Connect": connect, "over gRPC": connectGrpc })) {
  type Story = (etcd: Client, key: string, member: CuttingProxy, balancer: CuttingProxy) => Promise<void>;
  const story = (title: string, run: Story) =>
    test.concurrent(`${name}, ${title}`, async () => {
      using site = await startSite();
      await using etcd = open(site.balancer.url, { connectTimeoutMs: SOON_MS });
      await run(etcd, `${name}, ${title}`, site.member, site.balancer);
    }, 30_000);

  story("an idle watch moves, and its connection is closed", async (etcd, key, member) => {
    const watch = etcd.watch(key, { signal: AbortSignal.timeout(SOON_MS) });
    await watch.begun;
    member.freeze();
    await direct.put(key, "1");
    expect((await watch.next()).value?.type).toBe("put");
    await until(() => member.closedCount > 0, "the connection is closed");
  });

  story("a lock on a given lease is released", async (etcd, key, member) => {
    const lock = await etcd.lock(key, { lease: await etcd.lease(600) });
    member.freeze();
    const released = lock.release();
    await direct.lock(key, { signal: AbortSignal.timeout(SOON_MS) });
    await released;
    expect(await direct.get(lock.key)).toBeUndefined();
  });

  story("a write in flight outlasts the move, and is applied once", async (etcd, key, member) => {
    await etcd.put(key, "1");
    member.freeze();
    const write = etcd.put(key, "2");
    await etcd.get(key, { signal: AbortSignal.timeout(SOON_MS) });
    member.thaw();
    await write;
    expect((await direct.get(key))?.version).toBe(2);
  });

  story("the client tries again until the balancer has noticed", async (etcd, key, member, balancer) => {
    member.freeze();
    balancer.targetPort = member.port;
    const read = etcd.get(key, { signal: AbortSignal.timeout(SOON_MS) });
    await until(() => member.acceptedCount >= 3, "further connections reach the silent member");
    balancer.targetPort = server.port;
    expect(await read).toBeUndefined();
  });
}

test.concurrent("over gRPC, the write of an idle client avoids a member whose heartbeats have stopped", async () => {
  using site = await startSite();
  await using etcd = connectGrpc(site.balancer.url);
  await etcd.get("idle");
  await delay(4500);
  site.member.freeze();
  await delay(3000);
  expect(await etcd.put("idle", "", { signal: AbortSignal.timeout(SOON_MS) })).toBeGreaterThan(0);
}, 30_000);

test("a proclamation that arrives late does not undo a later one", async () => {
  let repeatLast = () => Promise.resolve(new Response());
  await using etcd = connect(server.url, {
    fetch(url, init) {
      if (url.endsWith("/Txn")) repeatLast = () => fetch(url, { ...init, signal: null });
      return fetch(url, init);
    },
  });
  const held = await etcd.election("late").campaign("0");
  await held.proclaim("1");
  const late = repeatLast;
  await held.proclaim("2");
  expect((await late()).ok).toBe(true);
  expect((await etcd.get(held.key))?.text()).toBe("2");
  await direct.put(held.key, "edited");
  await held.proclaim("3");
  expect((await etcd.get(held.key))?.text()).toBe("3");
}, 30_000);

test.concurrent.each([
  ["Node.js", "node", ["--input-type=module", "-"]],
  ["Bun", process.execPath, ["-"]],
  ["Deno", join(ROOT, "node_modules/.bin/deno"), ["run", "--no-config", "--allow-net", "-"]],
])("in %s, a read leaves a pool that is full of silent connections", async (name, runtime, args) => {
  using site = await startSite();
  const input = `${bundle} {
    const etcd = connect("${site.balancer.url}"), direct = connect("${server.url}");
    await Promise.all(Array.from({ length: 16 }, () => etcd.get("a")));
    await direct.put("${name}", "ready");
    while (await direct.get("${name}")) await new Promise((resolve) => setTimeout(resolve, 50));
    console.log(String(await etcd.count("${name}", { signal: AbortSignal.timeout(${SOON_MS}) })));
    await etcd.close();
  }`;
  const events = direct.watch(name);
  await events.begun;
  const program = execute(runtime, args, { input });
  await Promise.race([events.next(), program]);
  site.member.freeze();
  await direct.delete(name);
  expect(await program).toMatchObject({ stdout: "0\n", stderr: "" });
}, 60_000);
