/**
 * What the manual of the last release shows still works, except for the intended breaks. The tests that run the shell
 * commands of today's guides run the released ones too; see `versionsOf` in test/docs/page.ts.
 */

import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { examplesOf, moduleOf, testExamples, withLocalImports } from "../docs/examples.ts";
import { execute } from "../processes/execute.ts";
import { PROJECT_DIRECTORY } from "../runner/cache.ts";
import { BREAKS } from "./breaks.ts";
import { checkoutOf } from "./checkout.ts";
import { pageOf } from "./manual.ts";
import { namesIn } from "./names.ts";

const KINDS = "chart client command condition enum error field flag metric route rpc variable".split(" ");

const directory = mkdtempSync(join(tmpdir(), "keelson-manual-"));
afterAll(() => rmSync(directory, { recursive: true }));

test("the names that have left the reference are those of the intended breaks", async () => {
  const released = await namesIn(checkoutOf("released"));
  const current = await namesIn(checkoutOf("current"));
  expect(new Set([...released].map((name) => name.split(" ")[0]))).toEqual(new Set(KINDS));
  expect([...released.difference(current)].sort()).toEqual(BREAKS.flatMap(({ removed = [] }) => removed).sort());
});

test("each edit of a break applies to the released manual", () => {
  for (const { page } of BREAKS.flatMap(({ edits = [] }) => edits)) {
    expect(() => pageOf(page, "released")).not.toThrow();
  }
});

test("the released TypeScript examples and the example application compile with today's client", async () => {
  for (const [index, example] of examplesOf("released").entries()) {
    writeFileSync(join(directory, `${index + 1}.ts`), moduleOf(example));
  }
  for (const name of readdirSync(join(checkoutOf("released"), "docs/example"))) {
    writeFileSync(join(directory, name), withLocalImports(pageOf(`docs/example/${name}`, "released")));
  }
  const compilerOptions = {
    typeRoots: [join(PROJECT_DIRECTORY, "node_modules/@types")],
    incremental: false,
    tsBuildInfoFile: null,
    noUnusedLocals: false,
    noUnusedParameters: false,
  };
  const config = { extends: join(PROJECT_DIRECTORY, "tsconfig.json"), compilerOptions, include: ["*.ts"] };
  writeFileSync(join(directory, "tsconfig.json"), JSON.stringify(config));
  const result = await execute(join(PROJECT_DIRECTORY, "node_modules/.bin/tsc"), ["--project", directory]);
  expect(result).toMatchObject({ code: 0, stdout: "" });
});

describe("the released TypeScript examples run", () => testExamples("released"));
