import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { type CodeLibrary, loadCrc32cInstruction, openCodeLibrary } from "../../../src/io/system/crc32c.ts";

const DENO = [
  Bun.fileURLToPath(new URL("../../../node_modules/.bin/deno", import.meta.url)),
  "run",
  "--no-lock",
  "--no-prompt",
];
const isSupported = process.platform === "linux" &&
  /^(flags.* pclmulqdq .* sse4_2|Features.* crc32)\b/m.test(readFileSync("/proc/cpuinfo", "utf8"));
const BEST = isSupported ? "instruction" : "tables";

test.each([
  ["Bun", BEST, [process.execPath], {}],
  ["Deno", BEST, [...DENO, "-A"], {}],
  ["Bun without executable memory", "tables", [process.execPath], { BUN_JSC_useJIT: "0" }],
  ["Deno without FFI", "tables", [...DENO, "-A", "--deny-ffi"], {}],
])("%s computes the same checksums with the %s", (_name, expected, command, environment) => {
  const script = Bun.fileURLToPath(new URL("crc32c_exercise.ts", import.meta.url));
  const { stdout, stderr } = Bun.spawnSync([...command, script], { env: { ...process.env, ...environment } });
  expect(stdout.toString() || stderr.toString()).toBe(`${expected}, 0 wrong`);
});

const changed = (change: Partial<CodeLibrary>) => async () => ({ ...await openCodeLibrary(), ...change });

test.each([
  ["on macOS", "darwin", "arm64", openCodeLibrary],
  ["on Windows", "win32", "x64", openCodeLibrary],
  ["on another architecture", "linux", "riscv64", openCodeLibrary],
  ["on ARM without the CRC32 extension", "linux", "arm64", changed({ getauxval: () => 0x7fn })],
  ["without a C library", "linux", "x64", () => Promise.reject(new Error("no such file"))],
  ["if no memory can be mapped", "linux", "x64", changed({ mmap: () => -1n })],
  ["if memory may not become executable", "linux", "x64", changed({ mprotect: () => -1 })],
])("no machine code is used %s", async (_name, platform, architecture, open) => {
  expect(await loadCrc32cInstruction(platform, architecture, open)).toBeUndefined();
});
