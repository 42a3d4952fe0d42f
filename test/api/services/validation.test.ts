import { create, toBinary } from "@bufbuild/protobuf";
import { describe, expect, test } from "bun:test";
import { objectionToTxn } from "../../../src/state/apply/mod.ts";
import { apiErrorOf } from "../../../src/api/services/validation.ts";
import { runThrough } from "../../../src/base/steps.ts";
import { TxnRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { decodeTxnRequest } from "../../../src/transport/wire/mod.ts";
import { REFUSALS } from "../refusals.ts";

const OPERATIONS_MAX = 128;

describe("a transaction is judged as by etcd for", () => {
  test.each(REFUSALS)("%s", (_text, txn, error) => {
    const request = decodeTxnRequest(toBinary(TxnRequestSchema, create(TxnRequestSchema, txn)));
    const objection = apiErrorOf(runThrough(objectionToTxn(request, OPERATIONS_MAX)));
    expect(objection && `${objection.code} ${objection.message}`).toBe(error);
  });
});
