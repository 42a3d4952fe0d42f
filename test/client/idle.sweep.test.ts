import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { ConnectTransport } from "../../src/client/connect_transport.ts";
import { GrpcTransport } from "../../src/client/grpc/mod.ts";
import { Client, type Transport } from "../../src/client/mod.ts";
import { Budget } from "../../src/transport/admission/mod.ts";
import { until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";
import { execute } from "../processes/execute.ts";

const server = await startServer();
afterAll(() => server.stop());

test.concurrent.each([["gRPC", GrpcTransport], ["Connect", ConnectTransport]])(
  "over %s, an idle watch gets heartbeats, and neither it nor the next write causes a probe",
  async (name, Kind) => {
    const transport: Transport = new Kind(server.url), open = transport.open.bind(transport), paths: string[] = [];
    let messageCount = 0;
    transport.open = (path, headers, listener) => {
      paths.push(path);
      return open(path, headers, { ...listener, onMessage: (bytes) => (messageCount++, listener.onMessage(bytes)) });
    };
    await using etcd = new Client([transport], {});
    await etcd.watch(name).begun;
    paths.length = messageCount = 0;
    await until(() => messageCount >= 4, "four heartbeats arrive");
    await etcd.put("other", "");
    expect(paths).toEqual(["/etcdserverpb.KV/Put"]);
  },
  30_000,
);

test.concurrent(
  "over gRPC, heartbeats spare a client without a watch the probe, and keep no process alive",
  async () => {
    const script = `import { connect, GrpcTransport } from ${
      JSON.stringify(join(import.meta.dirname, "../../src/client/grpc/mod.ts"))
    };
    const { open } = GrpcTransport.prototype, etcd = connect("${server.url}");
    GrpcTransport.prototype.open = function (...call) {
      console.log(call[0].split("/")[2]);
      return open.apply(this, call);
    };
    await etcd.get("a");
    await Bun.sleep(7000);
    await etcd.put("a", "");`;
    expect(await execute(process.execPath, ["-e", script])).toMatchObject({ stdout: "Range\nPut\n", stderr: "" });
  },
  30_000,
);

test.concurrent("the heartbeats of idle connections do not count as open calls", async () => {
  const limited = await startServer({ budget: new Budget(undefined, { clientCallsMax: 1 }) });
  const transport = new GrpcTransport(limited.url), etcd = new Client([transport], {});
  try {
    await etcd.get("a");
    await new Promise<void>((resolve) => transport.listen(resolve));
    expect(await etcd.put("a", "")).toBeGreaterThan(0);
  } finally {
    await etcd.close();
    await limited.stop();
  }
}, 30_000);
