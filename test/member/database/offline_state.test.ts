import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { InternalRaftRequestSchema } from "../../../src/gen/etcdserverpb/raft_internal_pb.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { OfflineState } from "../../../src/member/mod.ts";
import { EntryType } from "../../../src/cluster/raft/mod.ts";
import { BoltDatabase } from "../../../src/storage/bolt/mod.ts";
import { TestMember } from "../../harness/member.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";

const KEY_COUNT = 8;
const ALL = [utf8("k"), utf8("l")] as const;

const putOf = (i: number) => ({ key: utf8(`k${i % KEY_COUNT}`), value: utf8(`value ${i};`.padEnd(i % 3 * 3000, "x")) });

/** A disk with a database of a few values. */
async function diskWithBase(): Promise<SimulatedDisk> {
  const server = await TestMember.start();
  for (let i = 0; i < KEY_COUNT; i++) await server.call(KV.method.put, putOf(i));
  await server.clock.run(server.member.defragment());
  const disk = new SimulatedDisk({ seed: 1 });
  disk.place("base", server.disk.contents().get("data/member/snap/db")!);
  await server.stop();
  return disk;
}

/** Overwrites, keeps and compacts values. `size` is that at which values are spilled. */
async function replayed(disk: SimulatedDisk, size: number): Promise<OfflineState> {
  const database = await BoltDatabase.open(await disk.open("base"));
  const state = await OfflineState.adopt(database, silentLogger, { disk, path: "spill", size });
  for (let i = KEY_COUNT; i < 60; i++) {
    const request = i % 20 === 0
      ? { compaction: { revision: BigInt(state.revision - 10) } }
      : { put: i % 7 === 0 ? { key: putOf(i).key, ignoreValue: true } : putOf(i) };
    const data = toBinary(InternalRaftRequestSchema, create(InternalRaftRequestSchema, { header: {}, ...request }));
    await state.apply({ index: state.index + 1, term: state.term, type: EntryType.NORMAL, data });
  }
  return state;
}

test("a state that spills its values equals one that keeps them in memory, and leaves no file", async () => {
  const disk = await diskWithBase();
  const [spilling, model] = [await replayed(disk, 5000), await replayed(disk, Infinity)];
  expect([...disk.contents().keys()]).toEqual(["base"]);
  expect(spilling.digest()).toEqual(model.digest());
  for (const revision of [model.compactRevision, model.revision]) {
    expect(spilling.range(...ALL, revision, 0)).toEqual(model.range(...ALL, revision, 0));
  }
  for (const state of [spilling, model]) await state.close();
});

test("a spill that finds no space is an error", async () => {
  const disk = await diskWithBase();
  disk.capacity = disk.contents().get("base")!.length + 4096;
  await expect(replayed(disk, 5000)).rejects.toMatchObject({ code: "ENOSPC" });
});

test("a value that changes in the file after it was loaded is neither hashed nor returned", async () => {
  const disk = await diskWithBase();
  const file = await disk.open("base", { write: true });
  const spill = { disk, path: "spill", size: 1 };
  const state = await OfflineState.adopt(await BoltDatabase.open(file), silentLogger, spill);
  await file.write(utf8("V"), Buffer.from(disk.contents().get("base")!).indexOf("value 1;"));
  expect(() => state.digest()).toThrow('the value of key "k1" at revision 3 is damaged');
  expect(() => state.range(...ALL, state.revision, 0)).toThrow('key "k1"');
});
