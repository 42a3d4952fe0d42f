import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { utf8 } from "../../../src/base/bytes.ts";
import { KeyRanges } from "../../../src/state/auth/key_ranges.ts";
import { permissionOf } from "../../harness/users.ts";

test("a range that ends before it begins is permitted where etcd's search happens to come by", () => {
  const lines = readFileSync(new URL("backward_ranges.txt", import.meta.url), "utf8").trimEnd().split("\n");
  const recorded = lines.filter((line) => !line.startsWith("#"));
  expect(recorded.length).toBe(120);
  for (const line of recorded) {
    const [granted, asked, allowed] = line.split(" | ");
    const ranges = new KeyRanges(
      granted.split(" ").map((range) => {
        const { key, rangeEnd, permType } = permissionOf(`r ${range}`);
        return { key, rangeEnd, type: permType };
      }),
    );
    const [key, end] = asked.split("-");
    expect(`${line}: ${ranges.covers(utf8(key), utf8(end))}`).toBe(`${line}: ${allowed}`);
  }
});
