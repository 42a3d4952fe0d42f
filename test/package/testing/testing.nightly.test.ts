/** `keelson/testing` from the sources. The interop case `installed_package` runs it as installed, in Node.js, Bun and Deno. */

import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { connect as connectGrpc } from "../../../src/client/grpc/mod.ts";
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

test("members with a secret serve root's certificate, and no client without one", async () => {
  await using server = await startServer({ secret: true, members: 3 });
  using root = connectGrpc(server.url, { tls: server.tls });
  await root.put("a", "1");
  using stranger = connectGrpc(server.url, { tls: { ca: server.tls!.ca } });
  await expect(stranger.get("a")).rejects.toThrow("user name is empty");
  expect(existsSync(server.secretFile!)).toBe(true);
  await expect(startServer({ secret: "file" as never })).rejects.toThrow("secret must be true or false");
}, 120_000);
