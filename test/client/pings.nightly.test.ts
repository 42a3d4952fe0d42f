import { expect, test } from "bun:test";
import { GrpcTransport } from "../../src/client/grpc/mod.ts";
import { Client } from "../../src/client/mod.ts";
import { until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

test("pings end a dead connection although its only call has given up", async () => {
  const server = await startServer();
  const link = await CuttingProxy.start(server.port);
  const transport = new GrpcTransport(link.url, { pings: { timeoutMs: 100 } });
  await using etcd = new Client([transport], {});
  try {
    await etcd.get("a");
    link.freeze();
    await expect(etcd.get("a", { signal: AbortSignal.timeout(100) })).rejects.toThrow("deadline");
    await until(() => !transport.isConnected, "the connection ends", { timeoutMs: 30_000 });
  } finally {
    link.close();
    await server.stop();
  }
});
