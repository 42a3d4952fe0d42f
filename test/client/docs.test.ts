/** Every example in TypeScript runs, in order, and prints what the comments beside it say. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { inspect } from "node:util";
import { connect } from "../../src/client/mod.ts";
import { blocksOf } from "../docs/page.ts";
import { startServer } from "../http/support.ts";

const root = join(import.meta.dirname, "../..");
const examples = ["docs/client.md", "docs/start.md", "README.md"]
  .flatMap((page) => blocksOf(readFileSync(join(root, page), "utf8"), "ts"))
  // test/package/generated_clients.nightly.test.ts runs those of Connect's own clients.
  .filter((example) => !example.includes("keelson/descriptors"));
const server = await startServer();
const directory = mkdtempSync(join(tmpdir(), "keelson-docs-"));
// docs/start.md puts this key from the command line.
const client = connect(`http://127.0.0.1:${server.port}`);
await client.put("greeting", "good morning");
client.close();
afterAll(async () => {
  rmSync(directory, { recursive: true });
  await server.stop();
});

/** Turns the example into a runnable module. An example that does not connect is given a client. */
function moduleOf(example: string): string {
  const connects = example.includes("connect(");
  return `${
    connects ? "" : 'import { connect } from "keelson";\nconst etcd = connect("http://localhost:2379");\n'
  }${example}
etcd.close();`
    .replaceAll('"keelson/grpc"', JSON.stringify(join(root, "src/client/grpc/mod.ts")))
    .replaceAll('"keelson/testing"', JSON.stringify(join(root, "src/package/testing/mod.ts")))
    .replaceAll('"keelson/messages"', JSON.stringify(join(root, "src/client/messages/mod.ts")))
    .replaceAll('"valibot"', JSON.stringify(Bun.resolveSync("valibot", root)))
    .replaceAll('"keelson"', JSON.stringify(join(root, "src/client/mod.ts")))
    .replaceAll("localhost:2379", `127.0.0.1:${server.port}`);
}

test.each(examples.map((example, index) => [index + 1, example] as const))("example %i", async (index, example) => {
  const path = join(directory, `${index}.ts`);
  writeFileSync(path, moduleOf(example));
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

test("there are examples", () => expect(examples.length).toBeGreaterThan(8));

test("the example's service registers itself, follows its flags, and leaves when it is stopped", async () => {
  await using etcd = connect(server.url);
  await etcd.deleteAll("flags/");
  await etcd.put("flags/french", JSON.stringify({ isOn: true, description: "" }));
  await using service = Bun.spawn([process.execPath, join(root, "docs/example/service.ts"), server.url]);
  await service.stdout.getReader().read();
  const key = `services/greeter/${service.pid}`;
  const { url } = JSON.parse((await etcd.get(key))!.text());
  expect(await (await fetch(url)).text()).toBe("Bonjour");
  service.kill();
  expect(await service.exited).toBe(0);
  expect(await etcd.get(key)).toBeUndefined();
}, 30_000);
