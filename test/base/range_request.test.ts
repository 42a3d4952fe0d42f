import { expect, test } from "bun:test";
import { type DescField, ScalarType } from "@bufbuild/protobuf";
import { utf8 } from "../../src/base/bytes.ts";
import {
  hasFilters,
  passesFilters,
  RANGE_FILTERS,
  rangeQueryId,
  type RangeRequest,
} from "../../src/base/range_request.ts";
import { WireWriter } from "../../src/base/varint.ts";
import { RangeRequestSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { isPlainGet } from "../../src/state/mvcc/found_key.ts";
import { decodeRangeRequest, newRangeRequest } from "../../src/transport/wire/mod.ts";

function requestWith({ number, scalar }: DescField): RangeRequest {
  const writer = new WireWriter();
  if (scalar === ScalarType.BYTES || scalar === ScalarType.STRING) writer.bytesField(number, utf8("x"));
  else writer.integerField(number, 2);
  return decodeRangeRequest(writer.finish());
}

test("every field of a Range but `serializable` is a part of the cache key", () => {
  const plain = rangeQueryId(newRangeRequest());
  const ids = RangeRequestSchema.fields.map((field) => rangeQueryId(requestWith(field)));
  expect(new Set(ids).size).toBe(ids.length);
  expect(RangeRequestSchema.fields[ids.indexOf(plain)].name).toBe("serializable");
});

test("hasFilters is true for exactly the fields in RANGE_FILTERS", () => {
  const filters = RangeRequestSchema.fields.filter((field) => hasFilters(requestWith(field)));
  expect(filters.map(({ localName }) => localName).sort()).toEqual(RANGE_FILTERS.toSorted());
});

test.each([...RANGE_FILTERS])("a get with %s does not take the store's fast path", (name) => {
  expect(isPlainGet(requestWith(RangeRequestSchema.field[name]))).toBe(false);
});

test("passesFilters reads every field in RANGE_FILTERS before it lets a record pass", () => {
  const read = new Set<string>();
  const query = new Proxy(newRangeRequest(), {
    get(request: RangeRequest, name: keyof RangeRequest): unknown {
      read.add(name);
      return request[name];
    },
  });
  // A new filter may need another number of the record.
  const numbers = Array.from({ length: passesFilters.length - 1 }, () => 1);
  expect(Reflect.apply(passesFilters, undefined, [query, ...numbers])).toBe(true);
  expect([...read].sort()).toEqual(RANGE_FILTERS.toSorted());
});
