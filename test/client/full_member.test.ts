/** Watches that meet a member whose memory for them is used up. */

import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { describe, expect, test } from "bun:test";
import { connect as connectGrpc } from "../../src/client/grpc/mod.ts";
import { connect } from "../../src/client/mod.ts";
import type { Method } from "../../src/transport/rpc/call/mod.ts";
import { until } from "../harness/until.ts";
import { startDoors, startServer, type TestServer } from "../http/support.ts";

function leave({ budget }: TestServer, size: number): void {
  budget.sharedPool.add(budget.lastingLeftSize - size);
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

/** Opens a gRPC stream with watchers that begin at these revisions. Resolves with the first refusal's status, or "canceled". */
function refusalOf(session: ClientHttp2Session, revisions: readonly number[]): Promise<string> {
  const head = { ":method": "POST", ":path": "/etcdserverpb.Watch/Watch", "content-type": "application/grpc" };
  const stream = session.request({ ...head, te: "trailers" }).on("error", () => {});
  for (const revision of revisions) stream.write(Uint8Array.of(0, 0, 0, 0, 7, 0x0a, 5, 0x0a, 1, 0x6b, 0x18, revision));
  return new Promise<string>((resolve) => {
    const onFields = ({ "grpc-status": status }: Record<string, unknown>) => status && resolve(`${status}`);
    stream.on("response", onFields).on("trailers", onFields);
    stream.on("data", (bytes) => bytes.includes("--max-buffered-bytes") && resolve("canceled"));
  }).finally(() => stream.close());
}

test("a refusal that Go's client hides spares a stream with new watchers, and is not repeated for ever", async () => {
  const server = await startServer();
  const session = connectHttp2(server.url);
  const resumed = Array(100).fill(1);
  leave(server, 12_000);
  expect(await refusalOf(session, [0, ...resumed])).toBe("canceled");
  expect(await refusalOf(session, resumed)).toBe("14");
  await until(async () => await refusalOf(session, resumed) !== "14", "the final refusal");
  session.destroy();
  await server.stop();
}, 15_000);
