import { expect, test } from "bun:test";
import fc from "fast-check";
import { parse } from "yaml";
import { compareBytes, concatBytes, latin1, utf8, utf8Text } from "../../../src/base/bytes.ts";
import { openExport, writeExport } from "../../../src/cli/rollback/export_file.ts";
import { readText } from "../../../src/cli/rollback/text_export.ts";
import type { Stored } from "../../../src/client/rollback/mod.ts";
import { seeds } from "../../harness/seeds.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";

async function load(disk: SimulatedDisk, path: string): Promise<{ prefix: Uint8Array; keys: Stored[] }> {
  const { prefix, pages } = await openExport(await disk.open(path));
  return { prefix, keys: (await Array.fromAsync(pages())).flat() };
}

/** Values in Latin-1, by key. */
async function read(path: string, contents: string | Uint8Array): Promise<Record<string, string>> {
  const disk = new SimulatedDisk({ seed: 1 });
  const file = await disk.open(path, { write: true, create: true });
  await file.write(typeof contents === "string" ? utf8(contents) : contents, 0);
  return Object.fromEntries((await load(disk, path)).keys.map(({ key, value }) => [latin1(key), latin1(value)]));
}

async function save(path: string, prefix: Uint8Array, keys: readonly Stored[]): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk({ seed: 1 });
  async function* pages() {
    for (const key of keys) yield [key];
  }
  await writeExport(disk, path, { prefix, revision: 1 }, pages());
  return disk;
}

const PIECES = [
  ..." \n\t\r#:-'\"\\|>{}[],&*!%@`?~a0é😀\u00a0\u0085\u2028\ufeff\0",
  "null",
  "no",
  "1.10",
  "---",
  "...",
  "<<",
  "\\x41",
  "x".repeat(1100),
];
const bytes = fc.oneof(
  { weight: 5, arbitrary: fc.array(fc.constantFrom(...PIECES), { maxLength: 6 }).map((all) => utf8(all.join(""))) },
  { weight: 3, arbitrary: fc.array(fc.constantFrom(..." \n\ta#"), { maxLength: 8 }).map((all) => utf8(all.join(""))) },
  { weight: 1, arbitrary: fc.uint8Array({ maxLength: 5 }) },
);
const entry = fc.record({
  key: bytes.filter(({ length }) => length > 0),
  value: bytes,
  lease: fc.constantFrom(0n, 0n, 0n, 0x1e5n, -1n),
});

test.each(seeds([1]))("any keys, values and leases survive both formats (seed %d)", async (seed) => {
  const entries = fc.uniqueArray(entry, { maxLength: 4, selector: ({ key }) => latin1(key) });
  await fc.assert(
    fc.asyncProperty(bytes, entries, async (prefix, entries) => {
      const keys = entries.map((one) => ({ ...one, key: concatBytes([prefix, one.key]) }))
        .sort((a, b) => compareBytes(a.key, b.key));
      for (const path of ["a.json", "a.yaml"]) {
        expect(await load(await save(path, prefix, keys), path)).toEqual({ prefix, keys });
      }
    }),
    { seed, numRuns: 150 },
  );
});

test("other YAML readers see strings, and lines stay lines", async () => {
  const values = ["no", "1.10", "010", "~", "2001-01-01", "first\nsecond\n"];
  const keys = values.map((value, index) => ({ key: utf8(`k${index}`), value: utf8(value), lease: 0n }));
  const text = utf8Text((await save("a.yaml", utf8("k"), keys)).contents().get("a.yaml")!);
  for (const version of ["1.1", "1.2"] as const) expect(Object.values(parse(text, { version }).keys)).toEqual(values);
  expect(text).toEndWith("  k5: |\n    first\n    second\n# End of export\n");
});

/** Resolves to true only if `import` would take `text` as a whole file. */
async function isAccepted(path: string, text: string): Promise<boolean> {
  const file = await new SimulatedDisk({ seed: 1 }).open(path, { write: true, create: true });
  await file.write(utf8(text), 0);
  return await openExport(file).then(({ isCutShort }) => !isCutShort, () => false);
}

test.each(["a.json", "a.yaml"])("%s is not accepted if it is cut anywhere", async (path) => {
  const values = ["plain", "first\n# End of export\nlast\n", "}\n}"];
  const keys = values.map((value, index) => ({ key: utf8(`k${index}`), value: utf8(value), lease: 0n }));
  const text = utf8Text((await save(path, utf8("k"), keys)).contents().get(path)!).trimEnd();
  for (let size = 0; size <= text.length; size++) {
    expect([size, await isAccepted(path, text.slice(0, size))]).toEqual([size, size === text.length]);
  }
});

test("a YAML export can be edited", async () => {
  const disk = await save("a.yaml", utf8("k"), [{ key: utf8("k1"), value: utf8("old"), lease: 0n }]);
  const text = utf8Text(disk.contents().get("a.yaml")!);
  const edits = [text.replace("k1: old", "k2: new"), `# Ours\n${text}  k2: new\n`, text.replace(/^#.*\n/gm, "")];
  for (const edited of [...edits, text.replaceAll("\n", "\r\n")]) expect(await isAccepted("a.yaml", edited)).toBe(true);
});

const YAML =
  "# ours\n---\nkeys:\n  /b: &v 1.10\n  /a: |\n    x\n    y\n  /c: *v\n  /d: ''\n  /e: !!binary /w==\nprefix: /\n";
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, "utf16le");

test.each([
  ["as typed", YAML],
  ["with a BOM and CRLF", `\ufeff${YAML.replaceAll("\n", "\r\n")}`],
  ["in UTF-16", utf16(YAML)],
  ["in big-endian UTF-16", utf16(YAML).swap16()],
])("YAML is read %s", async (_, contents) => {
  expect(await read("a.yml", contents)).toEqual({ "/a": "x\ny\n", "/b": "1.10", "/c": "1.10", "/d": "", "/e": "\xff" });
});

test("JSON numbers keep their digits", async () => {
  expect(await read("a.json", '{\n\t"prefix": "\\/",\n\t"keys": {"/a":1.10, "/b":12345678901234567890, "/c":true,}\n}'))
    .toEqual({ "/a": "1.10", "/b": "12345678901234567890", "/c": "true" });
});

test.each([
  ["a.yaml", "", "a.yaml is empty"],
  ["a.yaml", "- a\n", "line 1: a list must be"],
  ["a.yaml", "```yaml\nprefix: /\nkeys: {}\n```\n", "Markdown fence"],
  ["a.yaml", "prefix:\u00a0/\nkeys: {}\n", "no-break space"],
  ["a.json", '// ours\n{"prefix": "/", "keys": {}}', "are not comments"],
  ["a.yaml", "prefix: /\n", "could be an incomplete export"],
  ["a.yaml", "keys: {}\n", 'the field "prefix" is missing'],
  ["a.yaml", "prefix:\nkeys: {}\n", "line 1: the prefix is missing"],
  ["a.yaml", "prefix: /\nkeys:\n", '"keys" must map'],
  ["a.yaml", "prefix: /\nkeys:\n  /a: 1\n  /a: 2\n", "line 4: /a appears twice"],
  ["a.yaml", "prefix: /a/\nkeys:\n  /b: 1\n", "line 3: /b does not have the prefix /a/"],
  ["a.yaml", "prefix: /\nkeys:\n  /a: { host: x }\n", 'line 3: unknown field "host"'],
  ["a.yaml", "prefix: /\nkeys:\n  /a: [1]\n", "line 3: the value of /a must be a string"],
  ["a.yaml", "prefix: /\nkeys:\n  /a: !secret x\n", "line 3: the value of /a must be a string"],
  ["a.yaml", "prefix: /\nkeys:\n  /a: *none\n", "line 3: /a has no value"],
  ["a.yaml", "prefix: /\nkeys:\n  /a: { base64: '*' }\n", "line 3: the value of /a is not valid base64"],
  ["a.yaml", "prefix: /\nkeys:\n  /a: { text: x, lease: y }\n", "line 3: the lease y is not"],
  ["a.yaml", "prefix: /\nkeys: {}\n---\nprefix: /\n", "one document"],
  ["a.yaml", Buffer.from("prefix: /\nkeys:\n  /a: \xe9\n", "latin1"), "line 3: the text is not UTF-8"],
  ["a.json", '{"prefix": "/", "keys": {"/a": "1"', "invalid JSON"],
  ["a.json", '{"prefix": "/", "keys": {\n"/a": null}}', "line 2: the value of /a must be a string"],
  ["a.json", '{"prefix": "/", "keys": {"/a": "\\ud800"}}', "surrogate"],
  ["a.json", String.raw`{"prefix": "/", "keys": {"/a": "C:\app"}}`, "the value of /a is not a JSON string"],
  ["a.json", String.raw`{"prefix": "/", "keys": {"/\xff": ""}}`, "a key is not a JSON string"],
  ["a.json", String.raw`{"prefix": "/", "keys": {"/a": 'one\ntwo'}}`, "the value of /a is not a JSON string"],
  ["a.json", '{"prefix": "/", "keys": {\n"/a": "one\n  two"}}', "line 2: the value of /a is not a JSON string"],
  ["a.yaml", "prefix: /\nkeys:\n  /a: #ff0000\n  /b: x\n", "line 3: the value of /a is missing"],
  ["a.yaml", "prefix: /\nkeys:\n  /a: |\n  /b: x\n", "line 3: the value of /a is missing"],
  ["a.yaml", "prefix: /\nkeys:\n  /a: >5\n", "line 3: the value of /a is missing"],
  ["a.yaml", "prefix: |-\nkeys: {}\n", "line 1: the prefix is missing"],
  ["a.yaml", "prefix: /\nkeys:\n  /a: &secret\n", "line 3: the value of /a is missing"],
  ["a.yaml", "prefix: /\nkeys:\n  /a:\n    base64:\n", "line 4: the value of /a is missing"],
  ["a.txt", '{"prefix": "/", "keys": {}}', "rename it to end in .json"],
])("a bad file is refused with its cause (%#)", async (path, contents, message) => {
  await expect(read(path, contents)).rejects.toThrow(message);
});

test("a line with a tab is quoted, since PyYAML refuses it otherwise", async () => {
  const disk = await save("a.yaml", utf8("/"), [{ key: utf8("/row"), value: utf8("a\tb"), lease: 0n }]);
  expect(await readText(await disk.open("a.yaml"))).toContain('/row: "a\\tb"');
});

test.each([
  ["a.yaml", "b: 1.10\nheader: no\n010: 'null'\nc\\x41: !!binary /w==\n", {
    b: "1.10",
    header: "no",
    "010": "null",
    "c\\x41": "\xff",
  }],
  ["a.json", '{"kvs": 12345678901234567890, "a": ""}', { kvs: "12345678901234567890", a: "" }],
  ["a.json", '{"header":{},"kvs":[{"key":"/w==","version":1,"value":"AP8="},{"key":"YQ=="}]}', {
    "\xff": "\0\xff",
    a: "",
  }],
  ["a.json", '{"header":{"revision":1}}', {}],
  ["a.json", '[{"key":"a/","flags":0,"value":null},{"key":"a/b","flags":0,"value":"AP8="}]', {
    "a/": "",
    "a/b": "\0\xff",
  }],
])("another tool's file is read byte for byte (%#)", async (path, contents, expected) => {
  expect(await read(path, contents)).toEqual(expected);
});

test.each([
  ["a.yaml", "a: 1\nb:\n  text: x\n", "line 2: the value of b is nested"],
  ["a.yaml", "a: ~\n", "the value of a is null"],
  ["a.yaml", "a: #f00\n", "the value of a is missing"],
  ["a.yaml", "a: 1\na: 2\n", "line 2: a appears twice"],
  ["a.yaml", "a=1\n", "must map keys to values"],
  ["a.json", '{"": "1"}', "a key is empty"],
  ["a.json", '[{"key":"a","value":"blue"}]', "could be text, or base64"],
  ["a.json", '[{"key":"a","flags":0,"value":"red"}]', "not valid base64"],
  ["a.json", '{"kvs":[{"key":"name","value":"blue"}]}', 'has a "header"'],
  ["a.json", '{"header":{},"kvs":[{"key":"YQ==","lease":7.5e18}]}', "not a decimal 64-bit integer"],
])("another tool's file is refused if it is ambiguous or damaged (%#)", async (path, contents, message) => {
  await expect(read(path, contents)).rejects.toThrow(message);
});

test.each(["plain", "two\nlines\n"])("the end line may be indented after the value %j", async (value) => {
  const saved = await save("a.yaml", utf8("k"), [{ key: utf8("k"), value: utf8(value), lease: 0n }]);
  const text = utf8Text(saved.contents().get("a.yaml")!);
  expect(await isAccepted("a.yaml", text.replace("\n# End", "\n  # End"))).toBe(true);
});
