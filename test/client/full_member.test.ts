/** Watches that meet a member whose memory for them is used up. */

import { describe, expect, test } from "bun:test";
import { connect as connectGrpc } from "../../src/client/grpc/mod.ts";
import { connect } from "../../src/client/mod.ts";
import type { Method } from "../../src/transport/rpc/call/mod.ts";
import { startDoors, startServer, type TestServer } from "../http/support.ts";

function leave({ budget }: TestServer, size: number): void {
  budget.furtherPool.add(budget.lastingLeftSize - size);
}

describe.each([["Connect", connect], ["gRPC", connectGrpc]])("over %s", (_, open) => {
  test("a failover passes a member that has space for only some of the watches", async () => {
    let methods: readonly Method[] = [];
    const empty = await startServer((served) => (methods = served, {}));
    const [first, full] = [await startDoors(methods), await startDoors(methods)];
    leave(full, 12_000);
    await using etcd = open([first.url, full.url, empty.url]);
    const watches = Array.from({ length: 40 }, () => etcd.watch("key"));
    await Promise.all(watches.map(({ begun }) => begun));
    await first.stop();
    await using writer = connect(empty.url);
    await writer.put("key", "1");
    for (const watch of watches) expect((await watch.next()).value).toMatchObject({ type: "put" });
    expect(full.budget.refusals.bytes).toBeGreaterThan(0);
    await Promise.all([full.stop(), empty.stop()]);
  });

  test("a new watch is told why it is refused, and the running one continues", async () => {
    const server = await startServer();
    await using etcd = open(server.url);
    const running = etcd.watch("key");
    await running.begun;
    leave(server, 0);
    expect(await etcd.watch("key").begun.catch(({ reason }) => reason)).toBe("TOO_MANY_STREAMS");
    await etcd.put("key", "1");
    expect((await running.next()).value).toMatchObject({ type: "put" });
    await server.stop();
  });
});
