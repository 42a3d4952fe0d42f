import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { differenceOf, withChangedParts } from "../../../src/client/inspect/mod.ts";

/** Returns the lines of a difference, with each changed part in brackets. */
function marked(before: string, after: string): string[] {
  return withChangedParts(differenceOf(utf8(before), utf8(after))!).map(({ sign, text, parts }) =>
    sign + (parts?.map(({ text, isChanged }) => isChanged ? `[${text}]` : text).join("") ?? text)
  );
}

test("the words that differ are marked in a line and in its replacement", () => {
  expect(marked("a=1 b=2 c=größe", "a=7 b=2 c=große")).toEqual(["-a=[1] b=2 c=[größe]", "+a=[7] b=2 c=[große]"]);
});

test("lines are paired only within their block", () => {
  expect(marked("a=1\nb=1\nsame\nlast", "a=2\nsame\nb=2\nlast"))
    .toEqual(["-a=[1]", "-b=1", "+a=[2]", " same", "+b=2", " last"]);
});

test("lines that have nothing in common are not marked", () => {
  expect(marked("light", "dark")).toEqual(["-light", "+dark"]);
});
