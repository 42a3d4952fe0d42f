import { expect, test } from "bun:test";
import { syntaxOf, syntaxProblem } from "../../../src/console/parts/syntax.ts";

test("only a valid object or list has a syntax to break", () => {
  const texts = ['{"a":1}', "a: 1", "\n# note\n- a\n---\nb: 2\n", "hello", "", "{broken", "[section]\na=1"];
  expect(texts.map(syntaxOf)).toEqual(["JSON", "YAML", "YAML", undefined, undefined, undefined, undefined]);
});

test.each(["a: 1\n b: 2", "a: 1\na: 2", "a: *missing", "a 1", "a:\n\t- b", ""])("%j breaks YAML", (text) => {
  expect(syntaxProblem(text, "YAML")).toBeString();
});
