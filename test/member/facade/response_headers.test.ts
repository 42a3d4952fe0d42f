import { expect, test } from "bun:test";
import { fromBinary } from "@bufbuild/protobuf";
import { PutResponseSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { ResponseHeaders } from "../../../src/member/facade/response_headers.ts";
import { HeaderIdentity } from "../../../src/transport/wire/mod.ts";

test("a cached header is reused only for its own revision and term", () => {
  let term = 2;
  const headers = new ResponseHeaders(new HeaderIdentity(1n, 2n), () => term);
  const fieldsOf = (revision: number) => {
    const { header } = fromBinary(PutResponseSchema, headers.bytes(revision));
    return [Number(header!.revision), Number(header!.raftTerm)];
  };
  const first = headers.bytes(5);
  headers.bytes(6);
  expect(headers.bytes(5)).toBe(first);
  const revisions = [5, 5 + 256, 5 + 2 ** 32, 0, 5];
  expect(revisions.map(fieldsOf)).toEqual(revisions.map((revision) => [revision, 2]));
  term = 3;
  expect(fieldsOf(5)).toEqual([5, 3]);
});
