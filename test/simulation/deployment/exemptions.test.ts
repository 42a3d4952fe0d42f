import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { EXEMPTIONS } from "./exemptions.ts";

test("each exemption names a section of the manual", () => {
  const exists = (section: string): boolean => {
    const [page, anchor] = section.split("#");
    const headings = readFileSync(`docs/${page}`, "utf8").match(/(?<=^#+ ).*/gm)!;
    return headings.some((heading) => heading.toLowerCase().replace(/[^\w -]/g, "").replaceAll(" ", "-") === anchor);
  };
  expect(EXEMPTIONS.map(({ section }) => section).filter((section) => !exists(section))).toEqual([]);
});
