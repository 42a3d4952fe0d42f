import { expect, test } from "bun:test";
import { optionsOf, tokenOf } from "../../../src/member/mod.ts";
import { metadataFromPairs } from "../../../src/transport/rpc/call/mod.ts";

test("fixed metadata is read once, and keeps its own options", () => {
  const [ann, bob] = ["ann", "bob"].map((name) => metadataFromPairs([["authorization", `Bearer ${name}`]]));
  const first = optionsOf(ann);
  expect([first.token, optionsOf(bob).token]).toEqual(["ann", "bob"]);
  expect(optionsOf(ann)).toBe(first);
});

test("metadata that may change is read for every call", () => {
  const metadata = new Map([["token", "old"]]);
  expect(tokenOf({ metadata })).toBe("old");
  metadata.set("token", "new");
  expect(tokenOf({ metadata })).toBe("new");
});
