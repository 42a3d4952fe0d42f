import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { utf8 } from "../../../src/base/bytes.ts";
import { keyBytes, keyText } from "../../../src/base/text/key_text.ts";

test("every key has a text that means it alone", () => {
  fc.assert(fc.property(fc.uint8Array({ maxLength: 24 }), (key) => {
    expect(keyBytes(keyText(key))).toEqual(new Uint8Array(key));
  }));
  fc.assert(fc.property(fc.string({ unit: "binary" }), (text) => {
    const key = utf8(text);
    expect(keyBytes(keyText(key))).toEqual(new Uint8Array(key));
  }));
});

test("what can be read stays as it is, and nothing passes for something else", () => {
  expect(keyText(utf8("app/grüße/日本語"))).toBe("app/grüße/日本語");
  expect(keyText(new Uint8Array([0x61, 0xff, 0x62, 0]))).toBe("a\\xffb\\x00");
  expect(keyText(utf8("a\\b"))).toBe("a\\\\b");
  // This character would show "txt.exe" as "exe.txt".
  expect(keyText(utf8("a\u202eb"))).toBe("a\\xe2\\x80\\xaeb");
});

test("the text of a folder and of what is in it are those of the whole key", () => {
  fc.assert(fc.property(fc.uint8Array({ maxLength: 12 }), fc.uint8Array({ maxLength: 12 }), (folder, name) => {
    const start = new Uint8Array([...folder, 0x2f]);
    expect(keyText(start) + keyText(name)).toBe(keyText(new Uint8Array([...start, ...name])));
  }));
});
