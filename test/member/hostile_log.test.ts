/** WAL entries that must not keep a member from starting, including those that crash etcd. */
import { expect, test } from "bun:test";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { silentLogger } from "../../src/io/log.ts";
import type { Entry } from "../../src/cluster/raft/mod.ts";
import { Wal } from "../../src/storage/wal/mod.ts";
import { MEMBER_DEFAULTS, TestMember } from "../harness/member.ts";
import { POISON } from "./poison.ts";

/** Appends committed entries to the WAL of a stopped member. */
async function append({ disk, clock }: TestMember, entries: readonly Entry[]): Promise<void> {
  const { walSegmentSize: segmentSize } = MEMBER_DEFAULTS;
  const from = { index: 0, term: 0, confState: undefined };
  const options = { directory: "data/member/wal", segmentSize, from, clock, log: silentLogger };
  const { wal, hardState, lastIndex } = await Wal.open(disk, options, { metadata() {}, entry() {} });
  const placed = entries.map((entry, i) => ({ ...entry, term: hardState.term, index: lastIndex + 1 + i }));
  await wal.append({ ...hardState, commit: lastIndex + entries.length }, placed, true);
  await wal.close();
}

async function valueOf(member: TestMember, key: string): Promise<string> {
  const { kvs } = await member.call(KV.method.range, { key: utf8(key) });
  return kvs.map(({ value }) => utf8Text(value)).join();
}

test.each(POISON)("a member starts on a log that holds %s, and goes on", async (_what, poison) => {
  const before = await TestMember.start();
  await before.call(KV.method.put, { key: utf8("key"), value: utf8("precious") });
  await before.clock.run(before.member.stop());
  await before.clock.run(append(before, [poison]));
  for (const life of ["first", "second"]) {
    const member = await TestMember.start({ disk: before.disk });
    expect(await valueOf(member, "key")).toBe("precious");
    await member.call(KV.method.put, { key: utf8("other"), value: utf8(life) });
    expect(await valueOf(member, "other")).toBe(life);
    expect(member.fatal).toEqual([]);
    await member.clock.run(member.member.stop());
  }
});

test("a client is told of a value that the same transaction deletes, and nothing enters the log", async () => {
  const member = await TestMember.start();
  await member.call(KV.method.put, { key: utf8("a"), value: utf8("precious") });
  const { appliedIndex } = member.member.raftStatus;
  const success = [
    { request: { case: "requestDeleteRange" as const, value: { key: utf8("a"), rangeEnd: Uint8Array.of(0) } } },
    { request: { case: "requestPut" as const, value: { key: utf8("a"), ignoreValue: true } } },
  ];
  expect(member.call(KV.method.txn, { success })).rejects.toThrow("etcdserver: key not found");
  expect(member.call(KV.method.txn, { failure: success })).rejects.toThrow("etcdserver: key not found");
  expect(await valueOf(member, "a")).toBe("precious");
  expect(member.member.raftStatus.appliedIndex).toBe(appliedIndex);
});
