/** Watchers that resume from a history whose revisions were raised higher than this cluster's. */

import { fromBinary } from "@bufbuild/protobuf";
import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { clockRevision } from "../../src/base/history/raised_revisions.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch, WatchResponseSchema } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { SimulatedCluster } from "../harness/cluster.ts";
import { ClusterClient } from "../harness/cluster_client.ts";
import { TestMember } from "../harness/member.ts";

const NOW_MS = Date.UTC(2027, 0, 1);
const RECOVERED = BigInt(clockRevision(NOW_MS));
const key = utf8("a");

const from = (startRevision: bigint, watchId = 0n) =>
  ({ requestUnion: { case: "createRequest", value: { key, startRevision, watchId } } }) as const;

async function start(): Promise<TestMember> {
  const server = await TestMember.start();
  server.clock.wallOffsetMs = NOW_MS - server.clock.wallMs();
  return server;
}

test.each([1_000_000_000n, RECOVERED, RECOVERED + 5_000_000_000n])(
  "a watcher from revision %d is cancelled as compacted, and its neighbor continues",
  async (revision) => {
    const server = await start();
    const stream = server.stream(Watch.method.watch);
    stream.send(from(2n, 1n));
    stream.send(from(revision, 2n));
    expect([await stream.next(), await stream.next()]).toMatchObject([{ created: true }, { created: true }]);
    expect(await stream.next()).toMatchObject({ watchId: 2n, canceled: true, compactRevision: 1n });
    await server.call(KV.method.put, { key });
    expect(await stream.next()).toMatchObject({ watchId: 1n, events: [{ kv: { modRevision: 2n } }] });
    await server.stop();
  },
);

test.each([100n, 400_000_000n, 2n * RECOVERED, 2n ** 53n, 2n ** 63n - 1n])(
  "a watcher from revision %d waits, as in etcd",
  async (revision) => {
    const server = await start();
    const stream = server.stream(Watch.method.watch);
    stream.send(from(revision, 1n));
    stream.send(from(2n, 3n));
    stream.send(from(RECOVERED, 2n));
    for (let count = 0; count < 3; count++) expect(await stream.next()).toMatchObject({ created: true });
    expect(await stream.next()).toMatchObject({ watchId: 2n, canceled: true });
    await server.call(KV.method.put, { key });
    expect(await stream.next()).toMatchObject({ watchId: 3n, canceled: false });
    await server.stop();
  },
);

test("a member that may lag cancels nothing until a quorum confirms its revision", async () => {
  const cluster = await SimulatedCluster.start(3);
  const [follower] = cluster.others(await cluster.untilLeader());
  await cluster.healthy();
  using _ = spyOn(cluster.clock, "wallMs").mockReturnValue(NOW_MS);
  cluster.isolate(follower);
  const stream = new ClusterClient(cluster, follower).stream(Watch.method.watch, from(RECOVERED));
  await stream.receive();
  let isCanceled = false;
  void stream.receive().then((bytes) => isCanceled = fromBinary(WatchResponseSchema, bytes as Uint8Array).canceled);
  await cluster.clock.advance(30_000);
  expect(isCanceled).toBe(false);
  cluster.network.heal();
  await cluster.until(() => isCanceled, 30_000);
  await cluster.stopAll();
});
