import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { parseUsers } from "../../../src/server/authentication/users_format.ts";
import { decodeText, passwordIn } from "../../../src/server/authentication/text_files.ts";

const withPermissions = (text: string): string => `roles:\n  - name: a\n    permissions: [${text}]`;

test.each([
  ["prefix: app/", "app/", "app0"],
  ['key: "\\0", range-end: "\\0"', "\0", "\0"],
  ['key: m, range-end: "\\0"', "m", "\0"],
  ["key: 007", "007", ""],
  ["key: true, range-end: u", "true", "u"],
])("{%s} is the range from %j to %j", (fields, key, rangeEnd) => {
  expect(parseUsers(withPermissions(`{access: Write, ${fields}}`)).roles)
    .toMatchObject([{ name: "a", permissions: [{ type: 1, key: utf8(key), rangeEnd: utf8(rangeEnd) }] }]);
});

test.each(["", "# nothing\n", "---\nusers:\nroles: []\n---\n", "users:\rroles:\r"])("%j declares nothing", (text) => {
  expect(parseUsers(text)).toMatchObject({ roles: [], users: [] });
});

test.each([
  ["users:\u00a0[]\nroles: []", "no-break spaces"],
  ["- a", "line 1: the file: must be a mapping with the fields roles, users"],
  ["users:\n  ann: {}", "line 2: users: must be a list"],
  ["users:\n- name: a\n  password: hers", "line 3: users[0].password: unknown field; use name, password-file, roles"],
  ["users:\n- roles: []", "line 2: users[0].name: is required"],
  ["users:\n- name: a\n- name: a", "line 3: users[1]: is declared twice"],
  ["users: []\nusers: []", "line 2: Map keys must be unique"],
  ["users: []\n---\nroles: []", "line 2: the file must have only one YAML document"],
  ["roles:\n- name: root", "line 2: roles[0].name: the role root is built in"],
  ["roles:\n- name: keelson:users-file", "roles[0].name: the role keelson:users-file is reserved"],
  ["users:\n- {name: a, roles: [keelson:users-file]}", "users[0].roles[0]: the role keelson:users-file is reserved"],
  [withPermissions("{access: all, key: a}"), "access: must be read, write or readwrite"],
  [withPermissions("{access: read}"), "needs either prefix or key"],
  // A forgotten value must not grant every key.
  [withPermissions('{access: read, prefix: ""}'), 'prefix: must not be empty; for all keys, write key: "\\0" and'],
  [withPermissions("{access: read, prefix: }"), "prefix: must be a string"],
  [withPermissions("{access: read, key: b, range-end: a}"), "range-end needs a key that sorts before it"],
  [withPermissions("{access: read, key: a}, {access: write, key: a}"), "permissions[1]: is declared twice"],
])("%j is refused", (text, message) => {
  expect(() => parseUsers(text)).toThrow(message);
});

test("a password is the one line of its file, however an editor saved it", () => {
  for (const text of ["pä ss", "pä ss\n", "\ufeffpä ss\r\n\r\n"]) expect(passwordIn(utf8(text))).toBe("pä ss");
  expect(passwordIn(Buffer.from("\ufeffpä ss\r\n", "utf16le"))).toBe("pä ss");
  expect(() => passwordIn(utf8("\n"))).toThrow("empty");
  expect(() => passwordIn(utf8("a\nb"))).toThrow("more than one line");
  expect(() => passwordIn(utf8("ä".repeat(37)))).toThrow("longer than 72 bytes");
  expect(() => decodeText(Buffer.from("pä", "latin1"))).toThrow("not UTF-8");
});

test("any number of users may share an anchor", () => {
  const others = Array.from({ length: 300 }, (_, i) => `  - { name: user-${i}, roles: *common }\n`).join("");
  expect(parseUsers(`users:\n  - { name: first, roles: &common [app] }\n${others}`).users[300].roles).toEqual(["app"]);
});

test.each(["users", "roles"])("%s may have names of up to 32,768 bytes", (list) => {
  const name = "é".repeat(16_384);
  expect(parseUsers(`${list}: [{ name: ${name} }]`)[list][0].name).toBe(name);
  expect(() => parseUsers(`${list}: [{ name: ${name}x }]`)).toThrow("must not have more than 32768 bytes");
});

test.each(['key: ""', "prefix:", 'key: a, range-end: ""', "key: a, range-end:"])("{%s} is refused", (fields) => {
  expect(() => parseUsers(withPermissions(`{access: read, ${fields} }`))).toThrow(/must not be empty|must be a string/);
});
