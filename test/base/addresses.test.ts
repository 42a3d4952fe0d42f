import { expect, test } from "bun:test";
import { isLoopbackEndpoint, isLoopbackHost, isWildcardHost } from "../../src/base/addresses.ts";

test("loopback hosts are recognized in every spelling, and names that only look like them are not", () => {
  const loopback = ["localhost", "LOCALHOST", "127.0.0.1", "127.0.1.1", "::1", "[::1]", "0:0::1", "::ffff:127.0.0.1"];
  const others = [
    "",
    "0.0.0.0",
    "::",
    "10.0.0.1",
    "127.example.com",
    "localhost.example.com",
    "::ffff:10.0.0.1",
    "::1:1",
  ];
  expect([...loopback, ...others].filter(isLoopbackHost)).toEqual(loopback);
});

test("the wildcards are those of both families", () => {
  expect(["0.0.0.0", "::", "[0::0]", "::1", "localhost", ""].filter(isWildcardHost)).toEqual([
    "0.0.0.0",
    "::",
    "[0::0]",
  ]);
});

test("an endpoint is loopback by its host, or as a Unix socket", () => {
  const loopback = ["127.0.0.1:2379", "https://localhost", "http://[::1]:2379/", "unix:///run/etcd", "unixs:etcd:1"];
  const others = ["10.0.0.1:2379", "https://localhost.example.com:2379", "127.example.com:2379", "[2001:db8::1]:2379"];
  expect([...loopback, ...others].filter(isLoopbackEndpoint)).toEqual(loopback);
});
