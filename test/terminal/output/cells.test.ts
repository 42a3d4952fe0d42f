import { expect, test } from "bun:test";
import { tableText } from "../../../src/terminal/output/mod.ts";

test("a table stays aligned with wide characters and combining marks", () => {
  expect(tableText(["key"], [["日本語"], ["😀"], ["e\u0301"]]).split("\n")).toEqual([
    "┌────────┐",
    "│  KEY   │",
    "├────────┤",
    "│ 日本語 │",
    "│     😀 │",
    "│      e\u0301 │",
    "└────────┘",
    "",
  ]);
});
