/** Quotes and invisible characters in settings are named, wherever the setting comes from. */

import { expect, test } from "bun:test";
import { readFileSettings } from "../../../src/config/flags/file.ts";
import { parseArguments, readEnvironment, Settings } from "../../../src/config/flags/mod.ts";
import { makeConfig } from "../../../src/config/mod.ts";
import { runTool } from "../../cli/tool.ts";
import { notesOf } from "./notes.ts";

const NO_BREAK = "contains a no-break space (U+00A0)";

function reasonsOf(notes: ReturnType<typeof notesOf>): string {
  return notes.map(({ fields }) => fields?.reason ?? "").join("");
}

test.each([
  ['snapshot-count: "5000"', 'snapshot-count: "5000" is a string because it is quoted: remove the quotes'],
  ['{"heartbeat-interval": "200"}', "remove the quotes"],
  ["pre-vote: 'true'", "remove the quotes"],
  ['snapshot-count: "many"', 'snapshot-count must be an integer of at least 0, not "many"'],
  ["snapshot-count: \u201c5000\u201d", "the quotes are part of the value"],
  ["```yaml\nname: m1\n```\n", "line 1: remove the Markdown fence"],
  ["name: m1\r\n```\r\n", "line 2: remove the Markdown fence"],
  ['```json\n{"name": "m1"}\n```\n', "line 1: remove the Markdown fence"],
  ["name:\u00a0m1", `line 1 ${NO_BREAK}`],
  ["name: m1\r\nsnapshot-count:\u00a05", `line 2 ${NO_BREAK}`],
  ["snapshot-count: 5\u202f000", "line 1 contains a no-break space (U+202F)"],
  ["pre-vote: true\u200b", "line 1 contains an invisible character (U+200B)"],
  ["client-transport-security:\n\u00a0\u00a0auto-tls: true", `line 2 ${NO_BREAK}`],
])("the file %j is refused with its cause", (text, cause) => {
  expect(() => readFileSettings(text, new Settings())).toThrow(cause);
});

test("a file that etcd accepts draws a warning, but not for a comment or a byte order mark", () => {
  const settings = new Settings();
  expect(reasonsOf(notesOf(readFileSettings, "name: m1\u00a0", settings))).toContain(`line 1 ${NO_BREAK}`);
  expect(settings.string("name")).toBe("m1\u00a0");
  expect(notesOf(readFileSettings, "# a\u00a0b\nname: m1 # a\u00a0b")).toEqual([]);
});

test.each([
  [["--snapshot-count", '"5000"'], "the quotes are part of the value"],
  [["--snapshot-count=5000\u00a0"], `the value ${NO_BREAK}`],
  [["--name\u00a0m1"], `its name ${NO_BREAK}`],
  [["--name", "m1\u00a0--data-dir", "data"], `argument 2 ${NO_BREAK}`],
])("the flags %j are refused with their cause", (args, cause) => {
  expect(parseArguments(args, new Settings())).toMatchObject({
    kind: "error",
    message: expect.stringContaining(cause),
  });
});

test("a variable is refused or draws a warning with the cause, unless it is a secret", () => {
  const read = (environment: Record<string, string>) => reasonsOf(notesOf(readEnvironment, environment));
  expect(() => read({ ETCD_SNAPSHOT_COUNT: '"5000"' })).toThrow("the quotes are part of the value");
  expect(() => read({ "ETCD_CLIENT_CERT_AUTH\u00a0": "true" })).toThrow(NO_BREAK);
  expect(read({ ETCD_DATA_DIR: '"/data"' })).toContain("the quotes are part of the value of --data-dir");
  expect(read({ "\u00a0ETCD_NAME": "m1" })).toContain(NO_BREAK);
  expect(read({ ETCD_DISCOVERY_PASSWORD: '"a\u00a0b"' })).toBe("");
});

test("a value that is refused only later gets its cause too", () => {
  const settings = new Settings();
  parseArguments(["--log-level", "info\u00a0"], settings);
  expect(() => makeConfig(settings)).toThrow(`the value of --log-level ${NO_BREAK}`);
});

test("a tool names the argument", async () => {
  expect((await runTool(["snapshot", "restore", "--name\u00a0m1"])).error).toContain(`argument 3 ${NO_BREAK}`);
});

test.each([
  ["auto-compaction-mode", "REVISION", "revision"],
  ["initial-cluster-state", "Existing", "existing"],
  ["console", "OFF", "off"],
  ["log-format", "JSON", "json"],
  ["logger", "Zap", "zap"],
  ["metrics", "Extensive", "extensive"],
  ["tls-min-version", "tls1.3", "TLS1.3"],
  ["name", "Basic", "Basic"],
])("in a file, %s: %s means %s", (name, written, meant) => {
  const settings = new Settings();
  readFileSettings(`${name}: ${written}`, settings);
  expect(settings.string(name)).toBe(meant);
});
