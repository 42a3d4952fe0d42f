import { expect, test } from "bun:test";
import { Archive, summarizeTimelines } from "../../src/backup/mod.ts";
import { EMPTY_BYTES, utf8 } from "../../src/base/bytes.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { ANONYMOUS } from "../../src/member/mod.ts";
import { RaftOperation } from "../../src/transport/wire/mod.ts";
import { BackupWorld, TOOLS } from "./support.ts";

const put = (world: BackupWorld) => world.server.call(KV.method.put, { key: utf8("key") });

/** Its backup has a base, and a chunk with a lease. */
async function emptyWorld(): Promise<BackupWorld> {
  const world = await BackupWorld.start(1);
  await world.pass(2);
  await world.server.call(Lease.method.leaseGrant, { TTL: 1_000_000n });
  await world.pass(25);
  return world;
}

function damage({ objects: { contents } }: BackupWorld, suffix: string): void {
  const [name, data] = [...contents].find(([name]) => name.endsWith(suffix))!;
  contents.set(name, data.slice(0, -5));
}

test.each<[string, boolean, (world: BackupWorld) => unknown]>([
  ["nothing more", true, () => {}],
  ["a barrier", true, async (world) => {
    const { server } = world;
    await server.clock.run(
      new Promise((resolve) => server.member.facade.propose(ANONYMOUS, RaftOperation.TXN, EMPTY_BYTES, resolve)),
    );
    await world.pass(5);
  }],
  ["a key that was deleted again", false, async (world) => {
    await put(world);
    await world.server.call(KV.method.deleteRange, { key: utf8("key") });
    await world.pass(5);
  }],
  ["a key whose revision the archiver has not seen", false, async (world) => {
    const source = world.source();
    const status = async (waitMs: number) => ({ ...await source.status(waitMs), revision: 1 });
    world.archiver = world.makeArchiver({ source: { ...source, status } });
    await put(world);
    await world.pass(5);
  }],
  ["damage to a chunk", false, (world) => damage(world, ".log")],
  ["damage to the manifest", false, (world) => damage(world, "/base.json")],
  ["the loss of the last chunk", false, ({ objects: { contents } }) => {
    contents.delete([...contents.keys()].find((name) => name.endsWith(".log"))!);
  }],
  ["a later timeline without a complete base", false, ({ server, objects: { contents } }) => {
    contents.set(`${server.member.clusterId.toString(16)}-000002-abcdef/base/1-1/piece.zst`, Uint8Array.of(1));
  }],
])("after %s, a cluster that began empty is proven keyless: %p", async (_, expected, change) => {
  const world = await emptyWorld();
  await change(world);
  const summaries = await world.server.clock.run(summarizeTimelines(new Archive({ ...TOOLS, objects: world.objects })));
  expect(summaries.map(({ isKeyless }) => isKeyless)).toEqual([expected]);
  await world.server.stop();
});

test("an archiver warns of another cluster exactly while that one would stop a restore, live or not", async () => {
  const world = await emptyWorld();
  const { contents } = world.objects;
  await put(world);
  await world.pass(20);
  expect(world.archiver.statistics.sharedWith).toEqual([]);
  contents.set(`aa-000001-abcdef/base/${"1".repeat(16)}-${"1".repeat(16)}/base.json`, Uint8Array.of(1));
  await world.pass(200);
  expect(world.archiver.statistics.sharedWith).toEqual(["aa"]);
  for (const name of contents.keys()) if (name.startsWith("aa-")) contents.delete(name);
  await world.pass(20);
  expect(world.archiver.statistics.sharedWith).toEqual([]);
  await world.server.stop();
});

test("an archiver warns of a clone of its cluster, whose later timeline a restore would choose", async () => {
  const world = await emptyWorld();
  const id = world.server.member.clusterId.toString(16);
  const manifest = `${id}-000002-abcdef/base/${"1".repeat(16)}-${"1".repeat(16)}/base.json`;
  world.objects.contents.set(manifest, Uint8Array.of(1));
  await world.pass(200);
  expect(world.archiver.statistics.sharedWith).toEqual([id]);
  await world.server.stop();
});
