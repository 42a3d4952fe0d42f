import { expect, test } from "bun:test";
import { memoryUsage } from "node:process";
import { dropStartupCode } from "../../../src/io/system/mod.ts";
import { unchangedMappings } from "../../../src/io/system/memory.ts";
import { LINUX } from "../../runner/requirement.ts";
import { testWith } from "../../runner/test_with.ts";

const mapping = (range: string, rights: string, file: string, changedKb = 0) =>
  `${range} ${rights} 01838000 fe:00 5415925${" ".repeat(20)}${file}
Size:              79912 kB
Rss:               31132 kB
Anonymous:      ${String(changedKb).padStart(8)} kB
VmFlags: rd ex mr mw me
`;

test("only what is as it is in the program's file may be dropped", () => {
  const text = [
    mapping("00200000-01a39000", "r--p", "/usr/bin/keelson"),
    mapping("01a40000-0684a000", "r-xp", "/usr/bin/keelson"),
    mapping("0684a000-0685f000", "rw-p", "/usr/bin/keelson", 48),
    mapping("0685f000-06867000", "r--p", "/usr/bin/keelson", 32),
    mapping("07000000-07001000", "r-xp", "/usr/bin/keelson", 4),
    mapping("7fd2703b5000-7fd27050b000", "r-xp", "/usr/lib/libc.so.6"),
    mapping("7fd230004000-7fd230039000", "rwxp", "", 208),
  ].join("");
  expect(unchangedMappings(text, "/usr/bin/keelson")).toEqual([
    { address: 0x200000, size: 0x1839000 },
    { address: 0x1a40000, size: 0x4e0a000 },
  ]);
  expect(unchangedMappings("", "/usr/bin/keelson")).toEqual([]);
});

testWith([LINUX], "a program runs on when its code was dropped, and has less resident", async () => {
  const before = memoryUsage.rss();
  await dropStartupCode();
  expect(memoryUsage.rss()).toBeLessThan(before);
});

test("data that became read-only is kept, even if /proc does not show that it was changed", () => {
  // The code that was compiled ahead of time is mapped last.
  const mappings = ["1000-2000 r--p", "2000-3000 r-xp", "3000-4000 rw-p", "4000-5000 r--p", "8000-9000 r-xp"]
    .map((range) => `${range} 00000000 fe:00 1 /keelson\nAnonymous: 0 kB\n`).join("");
  expect(unchangedMappings(mappings, "/keelson").map(({ address }) => address)).toEqual([0x1000, 0x2000, 0x8000]);
});
