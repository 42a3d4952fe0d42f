import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { LARGE_FILE_SIZE } from "../../../src/member/database/checkpoint/file.ts";
import { TestMember } from "../../harness/member.ts";

const VALUE_SIZE = 1 << 20;

test("a start on a large file without checksums leaves the values on the disk, and serves them", async () => {
  const member = { valueCacheSize: 2 * LARGE_FILE_SIZE, walSegmentSize: 4 * VALUE_SIZE };
  const first = await TestMember.start({ member });
  const rowOf = (i: number) => ({ key: utf8(`${i}`), value: new Uint8Array(VALUE_SIZE).fill(i) });
  for (let i = 0; i < LARGE_FILE_SIZE / VALUE_SIZE; i++) await first.call(KV.method.put, rowOf(i));
  const snapshot = await first.clock.run(first.member.openSnapshot());
  const bytes = new Uint8Array(snapshot.size);
  await snapshot.read(bytes, 0).finally(() => snapshot.close());
  await first.stop();
  const disk = first.disk.kill({ seed: 1 });
  disk.place("data/member/snap/db", bytes);
  await disk.remove("data/member/index");
  const server = await TestMember.start({ member, disk });
  expect(server.member.keyspace.store.sizes().cached).toBe(0);
  expect((await server.call(KV.method.range, { key: rowOf(7).key })).kvs).toMatchObject([rowOf(7)]);
  await server.stop();
}, 60_000);
