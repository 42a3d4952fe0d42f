import { expect, test } from "bun:test";
import { runThrough } from "../../../src/base/steps.ts";
import { objectionToTxn } from "../../../src/state/apply/mod.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import type { RequestOp } from "../../../src/transport/wire/mod.ts";
import { AccessCounter } from "../../harness/counting.ts";
import { newDeleteRangeRequest, newPutRequest } from "../../../src/gen/codecs/etcdserverpb.ts";

function put(key: string, ignoreValue = false): RequestOp {
  return { kind: "put", put: { ...newPutRequest(utf8(key)), ignoreValue } };
}

function remove(key: string, rangeEnd = ""): RequestOp {
  return { kind: "delete", delete: newDeleteRangeRequest(utf8(key), utf8(rangeEnd)) };
}

function txn(success: RequestOp[], failure: RequestOp[] = []): RequestOp {
  return { kind: "txn", txn: { compare: [], success, failure } };
}

/** Everything from "m" on is deleted before, after or beside a put that keeps the value of its key. */
const KEPT: [what: string, operations: RequestOp[], error: string | undefined][] = [
  ["before it", [remove("m", "\0"), put("n", true)], "key_not_found"],
  ["before it, above its key", [remove("m", "\0"), put("l", true)], undefined],
  ["before it, and put again", [remove("m", "\0"), put("n")], undefined],
  ["after it", [put("n", true), remove("m", "\0")], undefined],
  ["before it, in one branch of a nested transaction", [txn([], [remove("m", "\0")]), put("n", true)], "key_not_found"],
  ["before it, which is nested", [remove("m", "\0"), txn([txn([], [put("n", true)])])], "key_not_found"],
  ["in the other branch", [txn([remove("m", "\0")], [put("n", true)])], undefined],
];

test.each(KEPT)("a value may be kept unless its key is deleted %s", (_what, success, error) => {
  expect<string | undefined>(runThrough(objectionToTxn({ compare: [], success, failure: [] }, 128))).toBe(error);
});

test("what a transaction writes twice is found with work that grows with its size, not with its square", () => {
  const accessesFor = (count: number) => {
    const accesses = new AccessCounter();
    const names = Array.from({ length: count }, (_, i) => String(i).padStart(4, "0"));
    const operations = names.flatMap((name): RequestOp[] => [
      put(`p${name}`),
      { kind: "delete", delete: newDeleteRangeRequest(utf8(`d${name}`), accesses.wrap(utf8(`d${name}~`))) },
    ]);
    const objectionTo = (success: RequestOp[]) =>
      runThrough(objectionToTxn({ compare: [], success, failure: [] }, Infinity));
    expect(objectionTo(operations)).toBeUndefined();
    expect(objectionTo([...operations, put("d0007")])).toBe("duplicate_key");
    return accesses.count;
  };
  // Eight times the size: 64 times the work if it is quadratic.
  expect(accessesFor(1600) / accessesFor(200)).toBeLessThan(20);
});
