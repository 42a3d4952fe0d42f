/** Heartbeats on real connections. That they spare probes depends on their timing, so silence/stories.ts checks it. */

import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { GrpcTransport } from "../../src/client/grpc/mod.ts";
import { Client } from "../../src/client/mod.ts";
import { Budget } from "../../src/transport/admission/mod.ts";
import { startServer } from "../http/support.ts";
import { execute } from "../processes/execute.ts";

const server = await startServer();
afterAll(() => server.stop());

test.concurrent("over gRPC, heartbeats keep no process alive", async () => {
  const module = JSON.stringify(join(import.meta.dirname, "../../src/client/grpc/mod.ts"));
  const script = `import { connect, GrpcTransport } from ${module};
    const { listen } = GrpcTransport.prototype, untilHeartbeat = setTimeout(() => process.exit(1), 60_000);
    GrpcTransport.prototype.listen = function (onHeartbeat) {
      listen.call(this, () => (clearTimeout(untilHeartbeat), onHeartbeat()));
    };
    await connect("${server.url}").get("a");`;
  expect(await execute(process.execPath, ["-e", script])).toMatchObject({ code: 0, stderr: "" });
}, 120_000);

test.concurrent("the heartbeats of idle connections do not count as open calls", async () => {
  const limited = await startServer({ budget: new Budget(undefined, { clientCallsMax: 1 }) });
  const transport = new GrpcTransport(limited.url);
  const etcd = new Client([transport], {});
  try {
    await etcd.get("a");
    await new Promise<void>((resolve) => transport.listen(resolve));
    expect(await etcd.put("a", "")).toBeGreaterThan(0);
  } finally {
    await etcd.close();
    await limited.stop();
  }
}, 30_000);
