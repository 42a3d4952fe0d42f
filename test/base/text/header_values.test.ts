import { expect, test } from "bun:test";
import { accepts, cookieOf, hasToken, listOf } from "../../../src/base/text/header_values.ts";
import { negotiate, protocolOf } from "../../../src/http/routes/connect/protocols.ts";

test("a list may have blanks, empty elements, and commas in its ETags", () => {
  expect(listOf(', a;q=1 ,,\tW/"b,c" , "d",')).toEqual(["a;q=1", 'W/"b,c"', '"d"']);
  expect(["keep-alive, Upgrade", "no-upgrade", undefined].map((value) => hasToken(value, "upgrade"))).toEqual([
    true,
    false,
    false,
  ]);
});

test.each([
  ["br, GZIP", true],
  ["gzip;q=0.5", true],
  ["*", true],
  ["gzip ; Q=0.0", false],
  ["*, gzip;q=0", false],
  ["not-gzip", false],
])("%p accepts gzip: %p", (value, expected) => expect(accepts(value, "gzip", "*")).toBe(expected));

test.each([
  ["a=1;token=x== ; b=2", "x=="],
  ['token=; token="x"', "x"],
  ["mytoken=x; a=token=y", undefined],
])("the token in the cookies %p is %p", (value, token) => expect<unknown>(cookieOf(value, "token")).toBe(token));

test("Connect accepts a quoted charset and a weighted coding", () => {
  const protocol = protocolOf('Application/JSON ;  charset="UTF-8"', false)!;
  expect(negotiate(protocol, new Map([["accept-encoding", "gzip;q=1.0"]])).isResponseGzip).toBe(true);
  expect(protocolOf("application/json; charset=latin1", false)).toBeUndefined();
});
