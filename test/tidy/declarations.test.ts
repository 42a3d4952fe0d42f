import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, test } from "bun:test";

test("the linter splits joined declarations, except in the head of a loop", () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-lint-"));
  try {
    const lint = { plugins: [resolve("test/tidy/declarations.ts")], rules: { tags: [] } };
    writeFileSync(join(directory, "deno.json"), JSON.stringify({ lint }));
    const loop = "for (let i = 0, j = 9; i < j; i++) f(i);\n";
    writeFileSync(join(directory, "a.ts"), `export const a = 1, // Why.\n  b = [2, 3];\nlet c, d;\n${loop}`);
    const { status } = spawnSync(resolve("node_modules/.bin/deno"), ["lint", "--fix"], { cwd: directory });
    expect(status).toBe(0);
    expect(readFileSync(join(directory, "a.ts"), "utf8"))
      .toBe(`export const a = 1; // Why.\nexport const b = [2, 3];\nlet c;\nlet d;\n${loop}`);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
