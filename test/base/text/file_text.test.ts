import { expect, test } from "bun:test";
import { fileText, strictFileText } from "../../../src/base/text/file_text.ts";

const TEXT = "pä 😀 \ufffd\r\n";

test.each([
  ["UTF-8", Buffer.from(TEXT)],
  ["UTF-8 with a mark", Buffer.from(`\ufeff${TEXT}`)],
  ["UTF-16", Buffer.from(`\ufeff${TEXT}`, "utf16le")],
  ["big-endian UTF-16", Buffer.from(`\ufeff${TEXT}`, "utf16le").swap16()],
])("a file in %s is read", (_, bytes) => {
  expect(fileText(bytes)).toBe(TEXT);
  expect(strictFileText(bytes)).toBe(TEXT);
});

test.each([
  ["Latin-1", Buffer.from("pä", "latin1"), "p\ufffd"],
  ["UTF-16 without a mark", Buffer.from("p", "utf16le"), "p\0"],
  ["UTF-16 that is cut short", Buffer.from("\ufeffpä", "utf16le").subarray(0, -1), "p\ufffd"],
])("a file in %s is not valid text", (_, bytes, lossy) => {
  expect(fileText(bytes)).toBe(lossy);
  expect(strictFileText(bytes)).toBeUndefined();
});
