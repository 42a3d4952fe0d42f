/** A gRPC proxy with one URL. Its member goes silent, and the balancer passes only new connections to another. */

import { afterAll, expect, test } from "bun:test";
import { connect } from "../../../../src/client/grpc/mod.ts";
import { CuttingProxy } from "../../../client/cutting_proxy.ts";
import { until } from "../../../harness/until.ts";
import { startServer } from "../../../http/support.ts";
import { startProxy } from "./support.ts";

const server = await startServer();
const direct = connect(server.url);
afterAll(() => direct.close().then(() => server.stop()));

/** Writes `key` through a new proxy, and then freezes its member. */
async function freezeAfterWrite(key: string) {
  const member = await CuttingProxy.start(server.port);
  const balancer = await CuttingProxy.start(member.port);
  const proxy = await startProxy(balancer.url);
  const etcd = proxy.connect();
  await etcd.put(key, "1");
  member.freeze();
  balancer.targetPort = server.port;
  const stop = () => proxy.stop().then(() => [balancer, member].forEach((each) => each.close()));
  return { etcd, member, [Symbol.asyncDispose]: stop };
}

test.concurrent("a read moves, and a write in flight stays and is applied once", async () => {
  await using site = await freezeAfterWrite("written");
  const write = site.etcd.put("written", "2");
  expect((await site.etcd.get("written"))?.version).toBe(1);
  site.member.thaw();
  await write;
  expect((await direct.get("written"))?.version).toBe(2);
}, 30_000);

test.concurrent("a new watch moves", async () => {
  await using site = await freezeAfterWrite("watched");
  const watch = site.etcd.watch("watched");
  await watch.begun;
  await direct.put("watched", "2");
  expect((await watch.next()).value?.type).toBe("put");
}, 30_000);

test.concurrent("an idle proxy leaves the member before the next write", async () => {
  await using site = await freezeAfterWrite("idle");
  await until(() => site.member.closedCount > 0, "the connection is closed");
  await site.etcd.put("idle", "2");
  expect((await direct.get("idle"))?.version).toBe(2);
}, 30_000);
