import { expect, test } from "bun:test";
import { ScalarType } from "@bufbuild/protobuf";
import { utf8 } from "../../../../src/base/bytes.ts";
import { RangeRequestSchema } from "../../../../src/gen/etcdserverpb/kv_pb.ts";
import { PROXY_CACHED_RANGE_SIZE_MAX, PROXY_CACHED_RANGES_MAX } from "../../../../src/server/proxy/grpc/limits.ts";
import { CACHE_TTL_MS, RangeCache } from "../../../../src/server/proxy/grpc/range_cache.ts";
import { decodeRangeRequest, type RangeRequest } from "../../../../src/transport/wire/mod.ts";

const NONE = new Uint8Array(0);

function range(key: string, rangeEnd = "", rest: Partial<RangeRequest> = {}): RangeRequest {
  return { ...decodeRangeRequest(NONE), key: utf8(key), rangeEnd: utf8(rangeEnd), serializable: true, ...rest };
}

test("requests that differ in any field of the protocol but `serializable` do not share a response", () => {
  const cache = new RangeCache();
  cache.add(range(""), "", utf8("plain"), 5, 0);
  const sharing = RangeRequestSchema.fields.filter(({ number, scalar }) => {
    const bytes = scalar === ScalarType.BYTES ? [number << 3 | 2, 1, 97] : [number << 3, 1];
    return cache.get(decodeRangeRequest(Uint8Array.from(bytes)), "", 0) !== undefined;
  });
  expect(sharing.map(({ name }) => name)).toEqual(["serializable"]);
});

test("an answer is kept until one of its keys changes", () => {
  const cache = new RangeCache();
  cache.add(range("a"), "", utf8("one"), 5, 0);
  cache.add(range("a", "c"), "", utf8("many"), 5, 0);
  cache.add(range("b", "\0"), "", utf8("from b on"), 5, 0);
  expect(cache.get(range("a"), "", 0)).toEqual(utf8("one"));
  cache.forget(utf8("b"), NONE, 6);
  expect([cache.get(range("a"), "", 0), cache.get(range("a", "c"), "", 0), cache.get(range("b", "\0"), "", 0)]).toEqual(
    [
      utf8("one"),
      undefined,
      undefined,
    ],
  );
  cache.forget(NONE, utf8("\0"), 7);
  expect([cache.count, cache.hitCount, cache.missCount]).toEqual([0, 2, 2]);
});

test("a negative revision means the current one, so a write ends its response", () => {
  const cache = new RangeCache();
  const request = range("a", "", { revision: -1 });
  cache.add(request, "", utf8("one"), 5, 0);
  cache.forget(utf8("a"), NONE, 6);
  expect(cache.get(request, "", 0)).toBeUndefined();
});

test("an answer that is older than a change that has passed is not kept", () => {
  const cache = new RangeCache();
  cache.forget(utf8("a"), NONE, 9);
  cache.add(range("a"), "", utf8("old"), 8, 0);
  expect(cache.count).toBe(0);
  cache.add(range("a"), "", utf8("new"), 9, 0);
  expect(cache.count).toBe(1);
});

test.each([0, 3])(
  "a response for revision %d expires, counted from its request, however often it is used",
  (revision) => {
    const cache = new RangeCache();
    const request = range("a", "", { revision });
    cache.add(request, "", utf8("one"), 5, 100);
    expect(cache.get(request, "", 100 + CACHE_TTL_MS - 1)).toEqual(utf8("one"));
    expect([cache.get(request, "", 100 + CACHE_TTL_MS), cache.count]).toEqual([undefined, 0]);
  },
);

test("a linearizable response replaces an entry, and creates none", () => {
  const cache = new RangeCache();
  const linearizable = range("a", "", { serializable: false });
  cache.add(linearizable, "", utf8("one"), 5, 0);
  expect(cache.count).toBe(0);
  cache.add(range("a"), "", utf8("one"), 5, 0);
  cache.add(linearizable, "", utf8("two"), 6, 0);
  expect(cache.get(range("a"), "", 0)).toEqual(utf8("two"));
});

test("whoever shows another token is not given the answer", () => {
  const cache = new RangeCache();
  cache.add(range("a"), "root", utf8("secret"), 5, 0);
  expect(cache.get(range("a"), "", 0)).toBeUndefined();
  expect(cache.get(range("a"), "guest", 0)).toBeUndefined();
  expect(cache.get(range("a"), "root", 0)).toEqual(utf8("secret"));
});

test("the past does not change, until it is compacted", () => {
  const cache = new RangeCache();
  cache.add(range("a", "", { revision: 3 }), "", utf8("then"), 5, 0);
  cache.forget(utf8("a"), NONE, 6);
  expect(cache.get(range("a", "", { revision: 3 }), "", 0)).toEqual(utf8("then"));
  cache.compact(4);
  expect(cache.get(range("a", "", { revision: 3 }), "", 0)).toBeUndefined();
  expect(cache.get(range("a", "", { revision: 4 }), "", 0)).toBeUndefined();
});

test("requests that differ in anything but their patience have answers of their own", () => {
  const cache = new RangeCache();
  cache.add(range("a", "b", { limit: 1 }), "", utf8("one"), 5, 0);
  expect(cache.get(range("a", "b", { limit: 1, serializable: false }), "", 0)).toEqual(utf8("one"));
  for (const rest of [{ limit: 2 }, { limit: 1, keysOnly: true }, { limit: 1, countOnly: true }, { revision: 1 }]) {
    expect(cache.get(range("a", "b", rest), "", 0)).toBeUndefined();
  }
});

test("neither many answers nor large ones take more than their bound", () => {
  const cache = new RangeCache();
  for (let i = 0; i < PROXY_CACHED_RANGES_MAX + 10; i++) cache.add(range(`k${i}`), "", utf8("v"), 5, 0);
  expect([cache.count, cache.get(range("k0"), "", 0), cache.get(range("k10"), "", 0)]).toEqual([
    PROXY_CACHED_RANGES_MAX,
    undefined,
    utf8("v"),
  ]);
  const large = new Uint8Array(PROXY_CACHED_RANGE_SIZE_MAX - 1000);
  for (let i = 0; i < 70; i++) cache.add(range(`large${i}`), "", large, 5, 0);
  expect(cache.count).toBe(64);
  cache.add(range("too large"), "", new Uint8Array(PROXY_CACHED_RANGE_SIZE_MAX), 5, 0);
  cache.add(range("k".repeat(PROXY_CACHED_RANGE_SIZE_MAX / 2)), "", utf8("a key alone may be too large"), 5, 0);
  expect(cache.count).toBe(64);
});
