/** A runtime's `fetch` may send a request again by itself, which must not make a write that was sent look unsent. */

import { expect, test } from "bun:test";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { connect } from "../../src/client/mod.ts";
import { startServer } from "../http/support.ts";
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

/** A `fetch` whose first write is applied, and whose resend gets the 404 of a proxy. `unrouted` paths always get it. */
function resendingInto404(memberUrl: string, unrouted = /^$/) {
  let isResent = false;
  return async (url: string, init: RequestInit): Promise<Response> => {
    const { pathname } = new URL(url);
    const missing = new Response("404 page not found", { status: 404 });
    if (unrouted.test(pathname)) return missing;
    const response = await fetch(memberUrl + pathname, init);
    if (isResent || !/Txn|Put/.test(pathname)) return response;
    isResent = true;
    await response.arrayBuffer();
    return missing;
  };
}

test.each([1, 2])("with %d endpoints, an update whose resend meets a proxy's 404 counts once", async (count) => {
  const server = await startServer();
  try {
    await using etcd = connect(["http://a", "http://b"].slice(0, count), { fetch: resendingInto404(server.url) });
    const error = await etcd.update("visits", (entry) => String(Number(entry?.text() ?? 0) + 1)).catch((one) => one);
    expect(error).toMatchObject({ status: "UNAVAILABLE", applied: "maybe", message: expect.stringContaining("404") });
    expect((await etcd.get("visits"))?.text()).toBe("1");
  } finally {
    await server.stop();
  }
});

test("the outcome of a first write is unknown too, even if the proxy has no route for the health check", async () => {
  const server = await startServer();
  try {
    await using etcd = connect("http://a", { fetch: resendingInto404(server.url, /Health/) });
    await expect(etcd.put("a", "1")).rejects.toMatchObject({ applied: "maybe" });
  } finally {
    await server.stop();
  }
});

test("a write to a wrong URL is not applied, and its error says why", async () => {
  await using etcd = connect("http://a", { fetch: resendingInto404("", /./) });
  await expect(etcd.put("a", "1"))
    .rejects.toMatchObject({ applied: "no", message: expect.stringContaining("the endpoint is not Keelson") });
});
