/** A runtime's `fetch` may send a request again by itself, which must not make a write that was sent look unsent. */

import { expect, test } from "bun:test";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { execute } from "../processes/execute.ts";

const ROOT = join(import.meta.dirname, "../..");

test.each([
  ["Bun", process.execPath, ["-e"]],
  ["Deno", join(ROOT, "node_modules/.bin/deno"), ["eval", "--no-config"]],
])(
  "in %s, a write that a member received before it died is not unsent, and the next one is",
  async (_, runtime, args) => {
    const member = createServer((request, response) =>
      request.resume().on("end", () => {
        if (!request.url!.endsWith("/Put")) return void response.end();
        member.close();
        request.socket.destroy();
      })
    );
    await new Promise<void>((resolve) => member.listen(0, "127.0.0.1", resolve));
    const script = `import { connect } from ${JSON.stringify(join(ROOT, "src/client/mod.ts"))};
    const etcd = connect("127.0.0.1:${(member.address() as AddressInfo).port}", { connectTimeoutMs: 0 });
    await etcd.get("a");
    for (const value of ["1", "2"]) await etcd.put("a", value).catch((error) => console.log(String(error.isUnsent)));`;
    expect((await execute(runtime, [...args, script])).stdout).toBe("false\ntrue\n");
  },
);

test("an older Bun is told to use a new connection for a write, since it resends only on a reused one", async () => {
  const script = `const { connect } = await import(${JSON.stringify(join(ROOT, "src/client/mod.ts"))});
  Object.defineProperty(globalThis, "Bun", { value: { version: "1.3.5" } });
  delete globalThis.Deno;
  const fetch = async (url, { keepalive }) => (console.log(url.split("/").at(-1), String(keepalive)), new Response());
  const etcd = connect("member", { fetch });
  await etcd.delete("a");`;
  const { stdout } = await execute(join(ROOT, "node_modules/.bin/deno"), ["eval", "--no-config", script]);
  expect(stdout).toBe("Check undefined\nDeleteRange false\n");
});
