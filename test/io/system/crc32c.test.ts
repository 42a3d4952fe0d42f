import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const DENO = [
  Bun.fileURLToPath(new URL("../../../node_modules/.bin/deno", import.meta.url)),
  "run",
  "--no-lock",
  "--no-prompt",
];
const isSupported = process.platform === "linux" &&
  /^(flags.* pclmulqdq .* sse4_2|Features.* crc32)\b/m.test(readFileSync("/proc/cpuinfo", "utf8"));
const BEST = isSupported ? "instruction" : "tables";

const directory = mkdtempSync(join(tmpdir(), "keelson-crc32c-test-"));
afterAll(() => rmSync(directory, { recursive: true }));

test.each([
  ["Bun", BEST, [process.execPath], {}],
  ["Deno", BEST, [...DENO, "-A"], {}],
  ["Bun without executable memory", "tables", [process.execPath], { BUN_JSC_useJIT: "0" }],
  ["Bun without a temporary directory", "tables", [process.execPath], { TMPDIR: join(directory, "missing") }],
  ["Deno without FFI", "tables", [...DENO, "-A", "--deny-ffi"], {}],
])("%s computes the same checksums with the %s", (_name, expected, command, environment) => {
  const script = Bun.fileURLToPath(new URL("crc32c_exercise.ts", import.meta.url));
  const { stdout, stderr } = Bun.spawnSync([...command, script], {
    env: { ...process.env, TMPDIR: directory, ...environment },
  });
  expect(stdout.toString() || stderr.toString()).toBe(`${expected}, 0 wrong`);
  expect(readdirSync(directory).filter((name) => name.startsWith("keelson"))).toEqual([]);
});
