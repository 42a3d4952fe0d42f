import { expect, test } from "bun:test";
import fc from "fast-check";
import { hasRawBytes, rawBytes, rawText } from "../../../src/base/text/raw_text.ts";

test("any bytes survive as text", () => {
  const byte = fc.constantFrom(
    0,
    0x41,
    0x80,
    0x90,
    0xa0,
    0xb2,
    0xbb,
    0xbd,
    0xbf,
    0xc0,
    0xc2,
    0xe0,
    0xed,
    0xef,
    0xf0,
    0xf4,
    0xff,
  );
  fc.assert(
    fc.property(fc.array(byte), (bytes) => void expect([...rawBytes(rawText(Uint8Array.from(bytes)))]).toEqual(bytes)),
    { numRuns: 2000 },
  );
});

test("valid UTF-8 is itself, also U+FFFD and a pair whose second half looks like an escape", () => {
  const text = "\ufeffa\ufffd\u{10080}";
  expect([rawText(Buffer.from(text)), hasRawBytes(text)]).toEqual([text, false]);
});
