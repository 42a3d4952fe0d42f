import { afterAll, beforeAll, expect, test } from "bun:test";
import { startServer, type TestServer } from "../../http/support.ts";
import { startProxy, type TestProxy } from "../../server/proxy/grpc/support.ts";
import { runTool } from "../tool.ts";

let server: TestServer;
let proxy: TestProxy;
beforeAll(async () => {
  server = await startServer();
  const advertised = { address: "127.0.0.1:1", prefix: "", ttl: 0, hostName: "proxy" };
  proxy = await startProxy(`http://127.0.0.1:${server.port}`, { advertised });
});
afterAll(async () => {
  await proxy.stop();
  await server.stop();
});

function run(command: string, ...ports: number[]) {
  const endpoints = ports.map((port) => `127.0.0.1:${port}`).join();
  return runTool([...command.split(" "), "--endpoints", endpoints], { program: "keelson" });
}

test.each(["status", "status -w json", "doctor", "member remove proxy"])(
  "%s says that its endpoint is a proxy",
  async (command) => {
    const { code, out, error } = await run(command, proxy.doors.port);
    expect([code, out + error]).toEqual([1, expect.stringContaining("is a gRPC proxy")]);
    expect(out + error).not.toMatch(/no leader|quorum lost/i);
  },
);

test("status uses a member that is named beside a proxy", async () => {
  expect(await run("status", proxy.doors.port, server.port))
    .toMatchObject({ code: 0, out: expect.stringMatching(/^Healthy: single member/) });
});

test("a proxy's list can be printed with hexadecimal IDs", async () => {
  const { out } = await run("member list -w json --hex", proxy.doors.port);
  expect(JSON.parse(out).members).toMatchObject([{ ID: "0", name: "proxy" }]);
});
