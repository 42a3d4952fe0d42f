import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { prefixRange } from "../../../../src/client/mod.ts";
import { covers, rangeText, rolesThatAllow } from "../../../../src/console/screens/access/permissions.ts";

const NONE = new Uint8Array(0);
const ZERO = new Uint8Array(1);
const READ = 0;
const WRITE = 1;
const BOTH = 2;

test("ranges are told in words, and cover what they say", () => {
  const cases = [
    [{ key: utf8("a"), range_end: NONE }, "the key a", "a", "ab"],
    [prefixRange(utf8("app/")), "keys that begin with app/", "app/x", "apq"],
    [prefixRange(NONE), "all keys", "x", undefined],
    [{ key: utf8("b"), range_end: utf8("d") }, "keys from b to before d", "c", "d"],
    [{ key: utf8("b"), range_end: ZERO }, "keys from b on", "z", "a"],
  ] as const;
  for (const [range, text, inside, outside] of cases) {
    const permission = { permType: READ, ...range };
    expect(rangeText(permission)).toBe(text);
    expect(covers(permission, utf8(inside))).toBe(true);
    if (outside !== undefined) expect(covers(permission, utf8(outside))).toBe(false);
  }
});

test("a user may do what one of its roles permits", () => {
  const role = (name: string, permType: number) => ({ name, permissions: [{ permType, ...prefixRange(utf8("a/")) }] });
  const user = { name: "alice", roles: [role("reader", READ), role("writer", WRITE), role("owner", BOTH)] };
  expect(rolesThatAllow(user, utf8("a/x"), false)).toEqual(["reader", "owner"]);
  expect(rolesThatAllow(user, utf8("a/x"), true)).toEqual(["writer", "owner"]);
  expect(rolesThatAllow(user, utf8("b"), false)).toEqual([]);
  expect(rolesThatAllow({ name: "root", roles: [{ name: "root", permissions: [] }] }, utf8("b"), true)).toEqual([
    "root",
  ]);
});
