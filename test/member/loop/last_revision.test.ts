import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { REVISION_MAX } from "../../../src/base/limits.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { TestMember } from "../../harness/member.ts";

test("writes are refused before revisions stop being exact, and reads continue", async () => {
  const server = await TestMember.start();
  const put = { key: utf8("a") };
  server.member.keyspace.store.finishRestore(REVISION_MAX - 1, -1);
  expect((await server.call(KV.method.put, put)).header!.revision).toBe(BigInt(REVISION_MAX));
  const errors = [
    await server.errorOf(KV.method.put, put),
    await server.errorOf(KV.method.deleteRange, put),
    await server.errorOf(KV.method.txn, { success: [{ request: { case: "requestPut", value: put } }] }),
  ];
  expect(errors).toEqual(Array(3).fill(expect.stringContaining("too close to 2^53")));
  expect((await server.call(KV.method.range, put)).kvs[0].modRevision).toBe(BigInt(REVISION_MAX));
  expect(server.member.conditions).toMatchObject([{ code: "REVISIONS_EXHAUSTED", effect: "refusal" }]);
  await server.stop();
});
