import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import {
  excerptOf,
  formatsOf,
  isSecret,
  SHOWN_SIZE_MAX,
  shownAs,
  shownPart,
} from "../../../src/client/inspect/decode_value.ts";

test("a value is shown in the best form that it has", () => {
  const cases: [value: string | number[], formats: string][] = [
    ['{"a":1}', "JSON Text Hex"],
    ["[1, 2", "Text Hex"],
    ["host: example\nport: 1\n", "YAML Text Hex"],
    ["# note\nhost:\n  a: 1\n", "YAML Text Hex"],
    ["good: morning", "Text Hex"],
    ["<script>alert(1)</script>", "Text Hex"],
    [[0, 1, 2], "Hex"],
    [[0x61, 0xff], "Hex"],
    ["k8s\0broken", "Hex"],
  ];
  for (const [value, formats] of cases) {
    const bytes = typeof value === "string" ? utf8(value) : new Uint8Array(value);
    expect([value, formatsOf(bytes).join(" ")]).toEqual([value, formats]);
  }
});

test("JSON keeps its digits", () => {
  expect(shownAs(utf8('{"id":12345678901234567890}'), "JSON")).toBe('{\n  "id": 12345678901234567890\n}');
});

test("secrets of Kubernetes are covered by their place, whatever is in them", () => {
  expect(isSecret("/registry/secrets/default/token", utf8("x"))).toBe(true);
  expect(isSecret("registry/secrets/default/token", utf8("x"))).toBe(true);
  expect(isSecret("/registry/configmaps/secrets/a", utf8("x"))).toBe(false);
});

test("of a value that is too large its beginning is shown, up to a whole letter", () => {
  const value = utf8("x".repeat(SHOWN_SIZE_MAX - 1) + "é and more");
  expect(shownPart(value)).toHaveLength(SHOWN_SIZE_MAX - 1);
  expect(formatsOf(shownPart(value))).toEqual(["Text", "Hex"]);
  expect(shownPart(utf8("é"))).toEqual(utf8("é"));
});

test("a row shows the beginning of a text, and nothing of a secret or of bytes", () => {
  expect(excerptOf("a", utf8("x".repeat(119) + "é"))).toBe("x".repeat(119));
  expect(excerptOf("a", new Uint8Array([0x61, 0xff, 0x61]))).toBe("");
  expect(excerptOf("/registry/secrets/default/token", utf8("x"))).toBe("");
});
