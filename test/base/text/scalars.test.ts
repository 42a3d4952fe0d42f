import { expect, test } from "bun:test";
import { Positions } from "../../../src/api/services/positions.ts";
import { parseTtl } from "../../../src/base/text/duration.ts";
import { parseBool, parseInteger } from "../../../src/base/text/scalars.ts";
import { parseLeaseId } from "../../../src/cli/ctl/numbers.ts";
import { etagOf, modRevisionOf } from "../../../src/http/routes/keys/etags.ts";
import { parametersOf } from "../../../src/http/routes/keys/request.ts";

test("a query, an ETag and a position accept the largest revision, and no larger one", () => {
  const largest = 2n ** 53n - 1n;
  const positions = Positions.of({ clusterId: 0xc1n, marks: {} });
  const fromQuery = (revision: bigint) => parametersOf("a get", { key: "a", revision: `${revision}` }).revision;
  const fromEtag = (modRevision: bigint) => modRevisionOf("c1", etagOf("c1", { modRevision, value: Uint8Array.of() }));
  const fromPosition = (revision: bigint) => positions.revisionOf(`c1--${revision}`);
  expect([fromQuery(largest), fromEtag(largest), fromPosition(largest)]).toEqual([largest, largest, Number(largest)]);
  expect([fromEtag(largest + 1n), fromPosition(largest + 1n)]).toEqual([undefined, undefined]);
  expect(() => fromQuery(largest + 1n)).toThrow("positive integer");
});

test.each(
  [
    ["-9223372036854775808", 10, "Int", -(2n ** 63n)],
    ["9223372036854775808", 10, "Int", "value out of range"],
    ["FFFFffffffffffff", 16, "Uint", 2n ** 64n - 1n],
    ["+1", 10, "Uint", "invalid syntax"],
    ["", 16, "Int", "invalid syntax"],
    ["010", 10, "Int", 10n],
    ["010", 0, "Int", 8n],
    ["08", 0, "Int", "invalid syntax"],
    ["-0x_1_0", 0, "Int", -16n],
  ] as const,
)("%p in base %d as %s is %p", (text, base, type, value) => expect(parseInteger(text, base, type)).toBe(value));

test("an integer that is too long for BigInt is out of range, but leading zeros do not count", () => {
  expect(parseInteger("9".repeat(2_000_000), 10, "Int")).toBe("value out of range");
  expect(parseInteger("7".padStart(100, "0"), 10, "Int")).toBe(7n);
});

test("booleans are Go's, and a TTL is a number or a duration of limited length", () => {
  expect(["t", "False", "yes", ""].map(parseBool)).toEqual([true, false, undefined, undefined]);
  expect(["90", "1m30s", "soon", "1s".repeat(129)].map(parseTtl)).toEqual([90, 90, 0, 0]);
});

test("a negative lease ID is accepted as etcdctl prints it and as Keelson does", () => {
  expect([parseLeaseId("-000000000000002"), parseLeaseId("fffffffffffffffe")]).toEqual([-2n, -2n]);
  expect(() => parseLeaseId("10000000000000000")).toThrow("value out of range");
});
