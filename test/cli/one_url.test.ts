/** Commands behind a load balancer without checks, which gives each first connection to a member that has no space. */

import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startServer } from "../http/support.ts";
import { runTool } from "./tool.ts";

const directory = mkdtempSync(join(tmpdir(), "one-url-"));
const [full, serving] = [await startServer(), await startServer()];
full.server.setOutage({ message: "no space", details: undefined, unableMs: 0, turnsAway: true, admitsCommands: true });

let connectionCount = 0;
const balancer = createServer((client) => {
  const member = connect((connectionCount++ === 0 ? full : serving).port, "127.0.0.1");
  for (const [from, to] of [[client, member], [member, client]]) from.on("error", () => to.destroy()).pipe(to);
});
await once(balancer.listen(0, "127.0.0.1"), "listening");

afterAll(async () => {
  balancer.close();
  await Promise.all([full.stop(), serving.stop()]);
  rmSync(directory, { recursive: true });
});

async function run(words: string) {
  const endpoint = `127.0.0.1:${(balancer.address() as AddressInfo).port}`;
  const args = words.split(" ").map((word) => word === "FILE" ? join(directory, "saved.db") : word);
  connectionCount = 0;
  const { code } = await runTool([...args, "--endpoints", endpoint], { program: "keelson" });
  return { code, connectionCount };
}

test.each(["put a b", "get a", "lease grant 60", "alarm list", "snapshot save FILE"])(
  "%s moves on to a member that serves",
  async (words) => expect(await run(words)).toEqual({ code: 0, connectionCount: 2 }),
);

test.each(["endpoint status", "endpoint hashkv", "member list", "defrag"])(
  "%s is admitted by the member without space",
  async (words) => expect(await run(words)).toEqual({ code: 0, connectionCount: 1 }),
);
