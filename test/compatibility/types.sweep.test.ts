/** Programs that compiled against a released client compile against the package of today. Each release adds one. */

import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execute, executeOrThrow } from "../processes/execute.ts";

const root = join(import.meta.dirname, "../..");
const programs = join(import.meta.dirname, "programs");
const directory = mkdtempSync(join(tmpdir(), "keelson-types-"));
afterAll(() => rmSync(directory, { recursive: true }));

test("released types still compile", async () => {
  await executeOrThrow(process.execPath, [join(root, "src/build/client.ts"), join(directory, "node_modules/keelson")]);
  // A program that imports keelson/descriptors installs this package itself.
  symlinkSync(join(root, "node_modules/@bufbuild"), join(directory, "node_modules/@bufbuild"));
  cpSync(programs, directory, { recursive: true });
  writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
  const flags = ["--strict", "--noEmit", "--module", "nodenext", "--target", "es2022"];
  const result = await execute(join(root, "node_modules/.bin/tsc"), [...flags, ...readdirSync(programs)], {
    directory,
  });
  expect(result).toMatchObject({ code: 0, stdout: "" });
});
