import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Needle } from "../../../src/member/inspection/needle.ts";

test.each([
  ["münchen", "de/MÜNCHEN", 3],
  ["МОСКВА", "ru/москва", 3],
  ["việt", "VIỆT", 0],
  ["ΟΔΟΣ", "οδοσ", 0],
  ["straße", "STRAßE", 0],
  ["münchen", "munchen", -1],
  ["é", "è", -1],
])("a search for %s in %s gives the offset %d", (text: string, value: string, offset: number) => {
  const bytes = utf8(`__${value}`);
  expect(new Needle(utf8(text)).find(bytes, 2, bytes.length)).toBe(offset < 0 ? -1 : 2 + offset);
});

test("invalid UTF-8 hides no letter, and is matched exactly", () => {
  const bytes = Uint8Array.of(0xe0, ...utf8("Ü"), 0xc3);
  expect(new Needle(utf8("ü")).find(bytes, 0, bytes.length)).toBe(1);
  expect(new Needle(Uint8Array.of(0x9c, 0xc3)).find(bytes, 0, bytes.length)).toBe(2);
});
