import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { currentPages } from "../../src/build/reference/main.ts";

const HAND_WRITTEN = [
  "authentication.md",
  "backups.md",
  "certificates.md",
  "client-failover.md",
  "console.md",
  "inspection.md",
  "known-limits.md",
  "settings.md",
];

test("docs/reference says what the code does: otherwise run `npm run generate:reference`", async () => {
  const pages = await currentPages();
  expect(readdirSync("docs/reference").sort()).toEqual([...pages.keys(), ...HAND_WRITTEN].sort());
  for (const [name, text] of pages) {
    const written = readFileSync(`docs/reference/${name}`, "utf8").split("\n");
    const lines = text.split("\n");
    const differing = lines.findIndex((line, index) => line !== written[index]);
    expect({ name, line: written[differing], count: written.length }).toEqual({
      ...{ name, line: lines[differing], count: lines.length },
    });
  }
});
