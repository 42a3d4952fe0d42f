/** The client's HTTP/2 against servers that do what Keelson does not. */

import { afterAll, expect, test } from "bun:test";
import { createServer as createHttp2Server, type OutgoingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer, type Server } from "node:net";
import { join } from "node:path";
import { connect } from "../../src/client/grpc/mod.ts";
import { startServer } from "../http/support.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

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
  let open = 0;
  let most = 0;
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

/** An endpoint that gives every call the same response. */
function refusing(headers: OutgoingHttpHeaders, body?: string): Promise<string> {
  return listen(
    createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
      stream.on("error", () => {}).respond(headers, { endStream: body === undefined });
      if (body !== undefined) stream.end(body);
    }),
  );
}

test("a stream that ends without a status, as at a stopping etcd, is an interruption", async () => {
  await using etcd = connect(await refusing({ "content-type": "application/grpc" }, ""));
  await expect(etcd.put("a", "b")).rejects.toMatchObject({ status: "UNAVAILABLE", applied: "maybe" });
});

const LEARNER = { "grpc-status": "9", "grpc-message": "etcdserver: rpc not supported for learner" };

test.each([
  ["a learner", LEARNER, undefined],
  ["a member without a leader", { "grpc-status": "14", "grpc-message": "etcdserver: no leader" }, undefined],
  ["a proxy whose member is down", { ":status": 502 }, "<html>Bad Gateway</html>"],
  ["a proxy that responds with 500", { ":status": 500 }, "<html>Internal Server Error</html>"],
])("a first write, and a watch that fails over, pass %s", async (_, headers, body) => {
  const server = await startServer();
  const proxy = await CuttingProxy.start(server.port);
  servers.push({ close: () => server.stop() });
  const useless = await refusing(headers, body);
  await using watching = connect([proxy.url, useless, server.url]);
  const watch = watching.watch("a");
  await watch.begun;
  proxy.close();
  await using writing = connect([useless, server.url]);
  const revision = await writing.put("a", "b");
  expect((await watch.next()).value).toMatchObject({ type: "put", revision });
});

test("a watch of a learner alone fails", async () => {
  await using etcd = connect(await refusing(LEARNER), { connectTimeoutMs: 600_000 });
  await expect(etcd.watch("a").begun).rejects.toMatchObject({ code: LEARNER["grpc-message"] });
});

test("a proxy's error page is reported by its status", async () => {
  await using etcd = connect(await refusing({ ":status": 503 }, "<html>Service Unavailable</html>"));
  const error = await etcd.put("a", "b").catch((error) => error);
  expect([error.code, error.isUnsent]).toEqual(["UNAVAILABLE", false]);
  expect(error.message).toEndWith("failed: a proxy responds with HTTP status 503");
});

test("a program whose client is idle ends by itself", async () => {
  const server = await startServer();
  servers.push({ close: () => server.stop() });
  const module = JSON.stringify(join(import.meta.dirname, "../../src/client/grpc/mod.ts"));
  const script = `import { connect } from ${module}; console.log(await connect("${server.url}").put("a", "b") > 0);`;
  const child = Bun.spawn([process.execPath, "-e", script], { stdout: "pipe" });
  expect([await new Response(child.stdout).text(), await child.exited]).toEqual(["true\n", 0]);
});
