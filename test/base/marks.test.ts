import { expect, test } from "bun:test";
import { compareMarks, marksText } from "../../src/base/history/marks.ts";

const A = { a: "1111111111111111" };
const B = { b: "2222222222222222" };
const NEW_A = { a: "3333333333333333" };

test.each(
  [
    ["neither has a mark", {}, {}, "same"],
    ["they share a mark", A, { ...A, ...B }, "same"],
    ["one member has two marks", A, NEW_A, "different"],
    ["a shared mark does not outweigh a contradiction", { ...A, ...B }, { ...NEW_A, ...B }, "different"],
    ["only one has marks", {}, A, "unknown"],
    ["they know different members", A, B, "unknown"],
  ] as const,
)("%s", (_, first, second, relation) => {
  expect(compareMarks(marksText(first), marksText(second))).toBe(relation);
  expect(compareMarks(marksText(second), marksText(first))).toBe(relation);
});
