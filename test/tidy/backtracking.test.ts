import { expect, test } from "bun:test";
import { resolve } from "node:path";
import plugin, { backtrackingOf } from "./backtracking.ts";

test.each([/^(a+)+$/, /^\d+\.?\d*s/, /0+$/, /\s*\n/g, /<a>(.*?)<\/a>/s, /^.*; x.*!/, /"(?:[^"\\]|\\.)*"/])(
  "%p is refused",
  ({ source, flags }) => expect(backtrackingOf(source, flags)).not.toEqual([]),
);

test.each([/^\d+(?:\.\d*)?s/, /(?<!0)0+$/, /0+$/y, /\s+/g, /<a>([^<]*)<\/a>/])(
  "%p is linear",
  ({ source, flags }) => expect(backtrackingOf(source, flags)).toEqual([]),
);

test("an expression that src builds is checked with the constants that it includes", () => {
  const problems: string[] = [];
  const callee = { name: "RegExp" };
  const rule = plugin.rules["linear-regexp"].create({
    filename: resolve("src/main.ts"),
    report: ({ message }) => problems.push(message),
  });
  rule.Literal!({ value: "0+", parent: { id: { name: "ZEROS" } } });
  const template = { quasis: [{ cooked: "" }, { cooked: "$" }], expressions: [{ name: "ZEROS" }] };
  for (const argument of [template, { name: "unknown" }]) rule.NewExpression!({ callee, arguments: [argument] });
  expect(problems).toEqual([expect.stringContaining('a run of "0"'), expect.stringContaining("Use a template")]);
});
