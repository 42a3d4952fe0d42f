import { afterAll, expect, test } from "bun:test";
import { ConnectTransport } from "../../src/client/connect_transport.ts";
import { GrpcTransport } from "../../src/client/grpc/mod.ts";
import { Client, type Transport } from "../../src/client/mod.ts";
import { until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";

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
