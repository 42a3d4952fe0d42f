/** `keelson/testing` from the sources. The interop case `installed_package` runs it as installed, in Node.js, Bun and Deno. */

import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { connect } from "../../../src/client/mod.ts";
import { startServer } from "../../../src/package/testing/mod.ts";

test("a member serves, keeps its data across a kill, and leaves nothing", async () => {
  const server = await startServer();
  using etcd = connect(server.url);
  await etcd.put("a", "1");
  await server.members[0].kill();
  await server.members[0].start();
  expect((await etcd.get("a"))?.text()).toBe("1");
  await server[Symbol.asyncDispose]();
  expect(existsSync(server.directory)).toBe(false);
});

test("wrong options are rejected with the reason", async () => {
  await expect(startServer({ members: 0 })).rejects.toThrow("members must be an integer from 1 to 9");
  await expect(startServer({ flags: "--a" as never })).rejects.toThrow("flags must be an array");
  await expect(startServer({ flags: ["--no-such-flag"] })).rejects.toThrow("not defined: -no-such-flag");
});
