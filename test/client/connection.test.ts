/** The client's HTTP/2 against servers that do what Keelson does not. */

import { afterAll, expect, test } from "bun:test";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer, type Server } from "node:net";
import { join } from "node:path";
import { connect } from "../../src/client/grpc/mod.ts";
import { startServer } from "../http/support.ts";

const servers: { close(): unknown }[] = [];
afterAll(() => {
  for (const server of servers) server.close();
});

async function listen(server: Pick<Server, "listen" | "address" | "close">): Promise<string> {
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("no more calls are under way than the server takes, and none is refused", async () => {
  let open = 0, most = 0;
  const server = createHttp2Server({ settings: { maxConcurrentStreams: 3 } });
  server.on("stream", (stream: ServerHttp2Stream) => {
    most = Math.max(most, ++open);
    stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.resume();
    setTimeout(() => {
      open--;
      // A message without a field.
      stream.end(new Uint8Array(5));
    }, 2);
  });
  const etcd = connect(await listen(server));
  await Promise.all(Array.from({ length: 20 }, () => etcd.list("a")));
  etcd.close();
  expect(most).toBe(3);
});

test("a server that accepts connections and says nothing is left for the next one", async () => {
  const silent = await listen(createServer());
  const server = await startServer();
  servers.push({ close: () => server.stop() });
  // Longer than the test may take, so waiting for the silent one fails it.
  const etcd = connect([silent, server.url], { connectTimeoutMs: 600_000 });
  expect(await etcd.put("a", "b")).toBeGreaterThan(0);
  etcd.close();
});

test("a program whose client is idle ends by itself", async () => {
  const server = await startServer();
  servers.push({ close: () => server.stop() });
  const module = JSON.stringify(join(import.meta.dirname, "../../src/client/grpc/mod.ts"));
  const script = `import { connect } from ${module}; console.log(await connect("${server.url}").put("a", "b") > 0);`;
  const child = Bun.spawn([process.execPath, "-e", script], { stdout: "pipe" });
  expect([await new Response(child.stdout).text(), await child.exited]).toEqual(["true\n", 0]);
});
