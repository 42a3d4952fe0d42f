import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const DENO = [
  Bun.fileURLToPath(new URL("../../../node_modules/.bin/deno", import.meta.url)),
  "run",
  "--no-lock",
  "--no-prompt",
];

const directory = mkdtempSync(join(tmpdir(), "keelson-crc32c-test-"));
afterAll(() => rmSync(directory, { recursive: true }));

test.each([
  ["Bun", "library", [process.execPath], {}],
  ["Deno", "library", [...DENO, "-A"], {}],
  ["Bun without executable memory", "library", [process.execPath], { BUN_JSC_useJIT: "0" }],
  ["Bun without a temporary directory", "library", [process.execPath], { TMPDIR: join(directory, "missing") }],
  ["Bun without addons", "tables", [process.execPath, "--no-addons"], {}],
  ["Deno without FFI", "tables", [...DENO, "-A", "--deny-ffi"], {}],
])("%s computes the same checksums with the %s", (_name, expected, command, environment) => {
  const script = Bun.fileURLToPath(new URL("crc32c_exercise.ts", import.meta.url));
  const { stdout, stderr } = Bun.spawnSync([...command, script], { env: { ...process.env, ...environment } });
  expect(stdout.toString() || stderr.toString()).toBe(`${expected}, 0 wrong`);
});
