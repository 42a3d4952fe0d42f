/** The TypeScript of today's manual works. */

import { afterAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import process from "node:process";
import { connect } from "../../src/client/mod.ts";
import { testExamples } from "../docs/examples.ts";
import { startServer } from "../http/support.ts";

const root = join(import.meta.dirname, "../..");
const server = await startServer();
afterAll(() => server.stop());

describe("the examples of the guides", () => testExamples("current"));

test("the example's service registers itself, follows its flags, and leaves when it is stopped", async () => {
  await using etcd = connect(server.url);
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
