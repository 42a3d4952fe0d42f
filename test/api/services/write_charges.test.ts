import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { estimateApplyMs } from "../../../src/state/apply/mod.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { PutRequestSchema, TxnRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { callUnary, type UnaryMethod } from "../../../src/transport/rpc/call/mod.ts";
import { TestMember } from "../../harness/member.ts";

const putOf = (key: string, lease = 0n) => ({ key: utf8(key), lease });
const success = ["a", "b", "c"].map((key) => ({ request: { case: "requestPut" as const, value: putOf(key) } }));

test.each([
  ["a put", "Put", toBinary(PutRequestSchema, create(PutRequestSchema, putOf("a"))), 1],
  ["a put that fails", "Put", toBinary(PutRequestSchema, create(PutRequestSchema, putOf("a", 7n))), 1],
  ["a transaction", "Txn", toBinary(TxnRequestSchema, create(TxnRequestSchema, { success })), 3],
])("%s counts for its user until it is applied", async (_, name, request, operationCount) => {
  const server = await TestMember.start();
  const budget = server.budget.share("10.0.0.1:1");
  const user = server.budget.user("alice").time;
  const method = server.methods.get(`/etcdserverpb.KV/${name}`) as UnaryMethod;
  const done = callUnary(method, request, { budget }).catch(() => {});
  budget.setUser("alice");
  expect(user.pendingMs).toBe(estimateApplyMs(operationCount, request.length));
  await server.clock.run(done);
  expect(user.pendingMs).toBe(0);
});
