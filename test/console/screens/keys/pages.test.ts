import { expect, test } from "bun:test";
import { PAGE_LENGTH, withPage } from "../../../../src/console/screens/keys/pages.ts";

/** Builds a listing from names. A last "+" means that more entries follow. */
function listing(text: string) {
  const names = text.split(" ").filter((name) => name !== "" && name !== "+");
  return { nodes: names.map((name) => ({ name })), hasMore: text.endsWith("+") };
}

test.each([
  ["the next page is appended", "a b +", 2, "c d +", "a b c d +"],
  ["a page replaces the entries that it covers", "a b c d e", 1, "bb d +", "a bb d e"],
  ["the last page drops the entries beyond it", "a b c d +", 1, "b", "a b"],
  ["a page may reach beyond the loaded entries", "a b c", 1, "c d +", "a c d +"],
  ["a folder may become empty", "a b +", 0, "", ""],
  ["names are ordered by their bytes", "a z \\xff", 0, "a z +", "a z \\xff"],
])("%s", (_, old, start, page, expected) => {
  expect(withPage(listing(old), start, listing(page))).toEqual(listing(expected));
});

test("a folder that gains keys keeps its number of pages", () => {
  const nodes = (head: string, length: number) => Array.from({ length }, (_, at) => ({ name: head + (10_000 + at) }));
  const old = { nodes: nodes("b", 2 * PAGE_LENGTH), hasMore: false };
  const page = { nodes: nodes("a", PAGE_LENGTH), hasMore: true };
  expect(withPage(old, 0, page)).toEqual({ nodes: [...page.nodes, ...nodes("b", PAGE_LENGTH)], hasMore: true });
});
