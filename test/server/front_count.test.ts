import { expect, test } from "bun:test";
import { configText, makeConfig, parseArguments, readEnvironment, Settings } from "../../src/config/mod.ts";
import { readFileSettings } from "../../src/config/flags/file.ts";
import { autoFrontCount, frontCountFor } from "../../src/server/front_count.ts";

test.each([
  [0.25, 4, 0],
  [2.9, 4, 0],
  [3, 4, 2],
  [4.5, 4, 3],
  [8, 4, 7],
  [96, 256, 8],
  [96, 2, 4],
  [96, 1, 2],
  [96, 0.999_997_44, 2],
  [96, 0.9, 0],
])("%p cores and %p GB get %d front threads", (cores, gigabytes, count) => {
  expect(frontCountFor(cores, gigabytes * 1e9, "linux")).toBe(count);
});

test.each([
  ["0", Infinity, 8],
  ["536870912", Infinity, 0],
  ["2Gi", Infinity, 4],
  ["0", 0.3, 0],
  ["2Gi", 1.5, 3],
])("a large node with front-threads-auto-bytes %s and %p GB to reserve gets %d", (size, gigabytes, count) => {
  const settings = new Settings();
  readEnvironment({ KEELSON_FRONT_THREADS_AUTO_BYTES: size }, settings);
  const limits = { coreCount: 64, memorySize: 256e9, reservableSize: gigabytes * 1e9 };
  expect(autoFrontCount(makeConfig(settings).frontThreadsAutoBytes, limits)).toBe(count);
});

test.each(["darwin", "win32"] as const)("%s gets no front threads", (platform) => {
  expect(frontCountFor(16, 64e9, platform)).toBe(0);
});

test.each(["auto", 0, 1] as const)("front-threads may be %p as a flag, as a variable and in a file", (value) => {
  const [flag, variable, file] = [new Settings(), new Settings(), new Settings()];
  parseArguments([`--front-threads=${value}`], flag);
  readEnvironment({ KEELSON_FRONT_THREADS: String(value) }, variable);
  readFileSettings(configText(flag), file);
  for (const settings of [flag, variable, file]) expect(makeConfig(settings).frontThreads).toBe(value);
});

test.each([
  ["many", "auto or an integer"],
  ["-1", "auto or an integer"],
  ["65", "--front-threads must be at most 64"],
])("front-threads: %s is refused", (value, problem) => {
  const settings = new Settings();
  expect(() => {
    readFileSettings(`front-threads: ${value}`, settings);
    makeConfig(settings);
  }).toThrow(problem);
});
