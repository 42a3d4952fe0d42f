/** A member is replaced by an empty one with the same IDs, which then passes the old one's revision. */

import { expect, test } from "bun:test";
import { connect as connectGrpc } from "../../src/client/grpc/mod.ts";
import { connect } from "../../src/client/mod.ts";
import { startServer } from "../http/support.ts";
import { startProxy } from "../server/proxy/grpc/support.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

test.each([["Connect", connect], ["gRPC", connectGrpc]])("over %s, observers and watches reset", async (_, open) => {
  const old = await startServer();
  const wiped = await startServer();
  const proxy = await CuttingProxy.start(old.port);
  try {
    await using direct = open(wiped.url);
    for (const key of ["app/first", "app/second", "app/third"]) await direct.put(key, "1");
    await using etcd = open(proxy.url);
    await etcd.put("app/old", "1");
    using observed = await etcd.observe("app/");
    const watch = etcd.watch("app/first");
    await watch.begun;
    proxy.targetPort = wiped.port;
    proxy.cut();
    const now = await observed.until((state) => state.isCurrent && state.has("app/third"));
    expect([...now.keys()]).toEqual(["app/first", "app/second", "app/third"]);
    expect((await watch.next()).value?.type).toBe("reset");
  } finally {
    proxy.close();
    await Promise.all([old.stop(), wiped.stop()]);
  }
});

test.each([
  ["Connect", "is restarted", connect],
  ["Connect", "keeps running", connect],
  ["gRPC", "is restarted", connectGrpc],
  ["gRPC", "keeps running", connectGrpc],
])("over %s, they also reset behind a gRPC proxy that %s", async (_, fate, open) => {
  const old = await startServer();
  const wiped = await startServer();
  const back = await CuttingProxy.start(old.port);
  const proxies = [await startProxy(back.url, { namespace: "n/" }), await startProxy(wiped.url, { namespace: "n/" })];
  const front = await CuttingProxy.start(proxies[0].doors.port);
  try {
    await using direct = open(wiped.url);
    for (const key of ["n/app/first", "n/app/second", "n/app/third"]) await direct.put(key, "1");
    await using etcd = open(front.url);
    await etcd.put("app/old", "1");
    using observed = await etcd.observe("app/");
    const watch = etcd.watch("app/first");
    await watch.begun;
    const [link, port] = fate === "is restarted" ? [front, proxies[1].doors.port] : [back, wiped.port];
    link.targetPort = port;
    link.cut();
    const now = await observed.until((state) => state.isCurrent && state.has("app/third"));
    expect([...now.keys()]).toEqual(["app/first", "app/second", "app/third"]);
    expect((await watch.next()).value?.type).toBe("reset");
  } finally {
    front.close();
    for (const proxy of proxies) await proxy.stop();
    back.close();
    await Promise.all([old.stop(), wiped.stop()]);
  }
});
