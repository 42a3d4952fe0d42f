import { expect, test } from "bun:test";
import { chooseValueCacheSize, makeConfig } from "../../src/config/mod.ts";
import { parseArguments, readEnvironment, Settings } from "../../src/config/flags/mod.ts";
import { readFileSettings } from "../../src/config/flags/file.ts";
import type { Logger } from "../../src/io/log.ts";
import { notesOf } from "./flags/notes.ts";

const LIMIT = 4 * 2 ** 30;

function chosen(settings: Settings): [size: number, level: string] {
  let level = "";
  const log = { info: () => level = "info", warn: () => level = "warn" } as unknown as Logger;
  return [chooseValueCacheSize(makeConfig(settings), LIMIT, log), level];
}

function flags(...args: string[]): Settings {
  const settings = new Settings();
  parseArguments(args, settings);
  return settings;
}

test.each([
  ["", LIMIT / 4, "info"],
  ["--value-cache-bytes=0", LIMIT / 4, "info"],
  ["--value-cache-bytes=268435456", 2 ** 28, "info"],
  ["--value-cache-bytes=256Mi", 2 ** 28, "info"],
  ["--value-cache-bytes=256", 256, "warn"],
  ["--value-cache-bytes=3GB", 3e9, "warn"],
  ["--memory-mlock", Infinity, "info"],
  ["--memory-mlock --value-cache-bytes=1GB", 1e9, "info"],
])("with %j and 4 GiB of memory the value cache has %d bytes", (args, size, level) => {
  expect(chosen(flags(...args.split(" ").filter(Boolean)))).toEqual([size, level]);
});

test("the size may come from the environment, or from a file as a number", () => {
  const fromVariable = new Settings();
  const fromFile = new Settings();
  readEnvironment({ KEELSON_VALUE_CACHE_BYTES: "64MB" }, fromVariable);
  readFileSettings("value-cache-bytes: 64000000", fromFile);
  expect([chosen(fromVariable)[0], chosen(fromFile)[0]]).toEqual([64e6, 64e6]);
});

test.each(["-1", "25%", "lots", "1e9", "0.1", "99999999PB"])("%j is no size", (text) => {
  const message = expect.stringContaining("-value-cache-bytes: parse error; use a size");
  expect(parseArguments([`--value-cache-bytes=${text}`], new Settings())).toEqual({ kind: "error", message });
});

test("a variable that is no size draws a warning, and the default stays", () => {
  const settings = new Settings();
  const notes = notesOf(readEnvironment, { ETCD_SCRUB_BYTES_PER_SECOND: "fast" }, settings);
  expect(notes.map(({ message }) => message)).toEqual(["ignored environment variable"]);
  expect(makeConfig(settings).scrubBytesPerSecond).toBe(16 << 20);
});
