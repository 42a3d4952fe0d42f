import { expect, test } from "bun:test";
import { Reservation } from "../../../src/transport/admission/mod.ts";
import { create, toBinary } from "@bufbuild/protobuf";
import { Budget } from "../../../src/transport/admission/budget.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { PutRequestSchema, RangeRequestSchema, TxnRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { ANONYMOUS, type Caller } from "../../../src/member/mod.ts";
import { decodeRangeRequest, decodeTxnRequest, RaftOperation } from "../../../src/transport/wire/mod.ts";
import { TestMember } from "../../harness/member.ts";

test("a facade does for a caller what this one may do, and nothing for nobody once access control is on", async () => {
  const server = await TestMember.start();
  const { facade, keyspace: { auth } } = server.member;
  const call = { budget: new Budget().share("test"), isClosed: false, onCancel() {} };
  const key = utf8("k");
  const range = decodeRangeRequest(toBinary(RangeRequestSchema, create(RangeRequestSchema, { key })));
  const read = { request: { case: "requestRange", value: { key } } } as const;
  const txn = decodeTxnRequest(toBinary(TxnRequestSchema, create(TxnRequestSchema, { success: [read] })));
  const put = toBinary(PutRequestSchema, create(PutRequestSchema, { key }));
  const askAll = (caller: Caller) =>
    server.clock.run(Promise.all([
      new Promise((resolve) =>
        facade.range(caller, call, range, (found, held) => {
          if (typeof found === "string") return resolve(found);
          found.close();
          held?.end();
          resolve(undefined);
        })
      ),
      new Promise((resolve) =>
        facade.readTxn(caller, call, txn, new Reservation(call.budget), (outcome) => {
          resolve(typeof outcome === "string" ? outcome : outcome.error);
        })
      ),
      new Promise((resolve) => facade.propose(caller, RaftOperation.PUT, put, (outcome) => resolve(outcome?.error))),
    ]));

  expect(await askAll(ANONYMOUS)).toEqual([undefined, undefined, undefined]);
  const records = auth.records();
  auth.restore({ ...records, auth: [[utf8("authEnabled"), Uint8Array.of(1)], ...records.auth] });
  expect(await askAll(ANONYMOUS)).toEqual(["user_empty", "user_empty", "user_empty"]);
  const stranger: Caller = { ...ANONYMOUS, identify: () => ({ username: "ann", authRevision: auth.revision }) };
  expect(await askAll(stranger)).toEqual(["permission_denied", "permission_denied", "permission_denied"]);
  await server.stop();
});
