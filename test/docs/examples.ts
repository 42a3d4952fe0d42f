/** The manual's examples in TypeScript. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { connect } from "../../src/client/mod.ts";
import type { Version } from "../compatibility/checkout.ts";
import { pageOf } from "../compatibility/manual.ts";
import { startServer } from "../http/support.ts";
import { PROJECT_DIRECTORY } from "../runner/cache.ts";
import { blocksOf } from "./page.ts";

const PAGES = ["docs/client.md", "docs/start.md", "README.md"];
const MODULES = {
  "keelson": "src/client/mod.ts",
  "keelson/grpc": "src/client/grpc/mod.ts",
  "keelson/messages": "src/client/messages/mod.ts",
  "keelson/testing": "src/package/testing/mod.ts",
  "valibot": "node_modules/valibot/dist/index.mjs",
};

export function examplesOf(version: Version): string[] {
  return PAGES.flatMap((page) => blocksOf(pageOf(page, version), "ts"))
    // test/package/generated_clients.nightly.test.ts runs those of Connect's own clients.
    .filter((example) => !example.includes("keelson/descriptors"));
}

/** Points the imports at this checkout, so that the code runs in any directory. */
export function withLocalImports(code: string): string {
  return Object.entries(MODULES).reduce(
    (text, [name, path]) => text.replaceAll(`"${name}"`, JSON.stringify(join(PROJECT_DIRECTORY, path))),
    code,
  );
}

/** Turns the example into a runnable module. An example that does not connect is given a client. */
export function moduleOf(example: string): string {
  const connection = 'import { connect } from "keelson";\nconst etcd = connect("http://localhost:2379");\n';
  return withLocalImports(`${example.includes("connect(") ? "" : connection}${example}\netcd.close();`);
}

/** Declares tests in which every example runs, in order, and prints what the comments beside it say. */
export function testExamples(version: Version): void {
  const examples = examplesOf(version);
  let server: Awaited<ReturnType<typeof startServer>>;
  let directory: string;
  beforeAll(async () => {
    server = await startServer();
    directory = mkdtempSync(join(tmpdir(), "keelson-docs-"));
    // docs/start.md puts this key from the command line.
    await using client = connect(server.url);
    await client.put("greeting", "good morning");
  });
  afterAll(async () => {
    rmSync(directory, { recursive: true });
    await server.stop();
  });

  test("there are examples", () => expect(examples.length).toBeGreaterThan(8));

  test.each(examples.map((example, index) => [index + 1, example] as const))("example %i", async (index, example) => {
    const path = join(directory, `${index}.ts`);
    writeFileSync(path, moduleOf(example).replaceAll("localhost:2379", `127.0.0.1:${server.port}`));
    const printed: string[] = [];
    const { log } = console;
    console.log = (...values: unknown[]) =>
      void printed.push(values.map((value) => typeof value === "string" ? value : inspect(value)).join(" "));
    try {
      await import(path);
    } finally {
      console.log = log;
    }
    const expected = [...example.matchAll(/console\.log\(.*\/\/ (.*)$/gm)].map(([, comment]) => comment);
    expect(printed.join(", ")).toBe(expected.join(", "));
  });
}
