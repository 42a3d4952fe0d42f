import { expect, test } from "bun:test";
import { FRONT_THREAD_SIZE } from "../../src/base/limits.ts";
import { configText, makeConfig, parseArguments, readEnvironment, Settings } from "../../src/config/mod.ts";
import { readFileSettings } from "../../src/config/flags/file.ts";
import { cacheSizeMax, unevictableSizeMax } from "../../src/member/common/memory_limits.ts";
import type { MemberOptions } from "../../src/member/common/options.ts";
import { connectionsFor } from "../../src/server/descriptors.ts";
import { fitsStages, frontCountFor } from "../../src/server/thread_counts.ts";

const LARGE = {
  coreCount: 64,
  memorySize: 256e9,
  reservableSize: Infinity,
  spareTaskCount: Infinity,
  descriptorCount: 65_536,
};

function countFor(limits: Partial<typeof LARGE>, environment: Record<string, string> = {}): number {
  const settings = new Settings();
  readEnvironment(environment, settings);
  return frontCountFor(makeConfig(settings), { ...LARGE, ...limits });
}

test.each([
  [0.25, 4, 0],
  [2.9, 4, 0],
  [3, 4, 2],
  [4.5, 4, 3],
  [8, 16, 7],
  [96, 256, 8],
  [96, 8, 5],
  [96, 3, 2],
  [96, 1.6, 1],
  [96, 1.5, 0],
])("%p cores and %p GB get %d front threads", (coreCount, gigabytes, count) => {
  expect(countFor({ coreCount, memorySize: gigabytes * 1e9 })).toBe(count);
});

test.each(
  [
    ["auto", { coreCount: 4, memorySize: 5e9 }, true],
    ["auto", { coreCount: 3 }, false],
    ["auto", { memorySize: 4e9 }, false],
    ["auto", { descriptorCount: 1400 }, false],
    [0, {}, false],
    [1, { coreCount: 2 }, true],
    [8, { memorySize: 8e9 }, false],
    [1, { reservableSize: 64e9 }, false],
    [1, { spareTaskCount: 100 }, false],
  ] as const,
)("with front-threads %p and the limits %j, stages have threads: %p", (frontThreads, limits, expected) => {
  expect(fitsStages({ ...makeConfig(new Settings()), frontThreads }, { ...LARGE, ...limits })).toBe(expected);
});

test.each([["0", 8], ["536870912", 0], ["4Gi", 3]])("front-threads-auto-bytes %s allows %d", (size, count) => {
  expect(countFor({}, { KEELSON_FRONT_THREADS_AUTO_BYTES: size })).toBe(count);
});

test("no thread starts under a limit at which it could end the process, or would take a client's descriptor", () => {
  const limits = [{ reservableSize: 64e9 }, { spareTaskCount: 100 }, { descriptorCount: 1024 }, {
    descriptorCount: 1400,
  }];
  expect(limits.map((one) => countFor(one))).toEqual([0, 0, 0, 3]);
  expect(countFor({}, { ETCD_MEMORY_MLOCK: "true" })).toBe(0);
  expect(connectionsFor(1400, 3)).toBe(connectionsFor(1400));
});

test.each([2e9, 4e9, 8e9, 16e9])(
  "with %d bytes and the most keys, the cache gives up what the threads take",
  (limit) => {
    const size = countFor({ memorySize: limit }) * FRONT_THREAD_SIZE;
    const keysSize = unevictableSizeMax({ limit, unevictableSize: 0, tombstonesSize: 0 });
    const cacheSize = (threadsSize: number) =>
      cacheSizeMax({ memoryLimit: () => limit, threadsSize: () => threadsSize } as MemberOptions, keysSize, 0);
    expect(cacheSize(0) - cacheSize(size)).toBeCloseTo(size, -1);
  },
);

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
