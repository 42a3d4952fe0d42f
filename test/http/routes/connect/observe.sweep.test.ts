/** Observe with Connect's own clients, on each protocol. */
import { Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import { createConnectTransport, createGrpcTransport, createGrpcWebTransport } from "@connectrpc/connect-node";
import { expect, test } from "bun:test";
import { ErrorInfoSchema, KeelsonWatch, KV } from "../../../../src/gen/descriptors.ts";
import { LiveMap } from "../../../harness/live_map.ts";
import { bytes, Client } from "../../../processes/client.ts";
import { startServer } from "../../support.ts";

const OPTIONS = { httpVersion: "1.1", readMaxBytes: 4 << 20 } as const;
const RANGE = { key: bytes("p/"), rangeEnd: bytes("p0") };

test.each<[string, (baseUrl: string) => Transport]>([
  ["gRPC", (baseUrl) => createGrpcTransport({ ...OPTIONS, baseUrl })],
  ["gRPC-Web", (baseUrl) => createGrpcWebTransport({ ...OPTIONS, baseUrl })],
  ["Connect", (baseUrl) => createConnectTransport({ ...OPTIONS, baseUrl, acceptCompression: [] })],
  ["Connect with JSON", (baseUrl) => createConnectTransport({ ...OPTIONS, baseUrl, useBinaryFormat: false })],
])("%s carries a state and a revision above 4 MiB, and ends with an error", async (_, transportTo) => {
  const server = await startServer();
  const grpc = await Client.open(server.port);
  const watch = createClient(KeelsonWatch, transportTo(server.url));
  const map = new LiveMap();
  const failureOf = (next: Promise<unknown>) =>
    next.then(() => new ConnectError("none"), (error) => ConnectError.from(error));
  for (let i = 0; i < 11; i++) await grpc.call(KV.method.put, { key: bytes(`p/${i}/`.padEnd(400_000, "k")) });
  const updates = watch.observe({ prefix: RANGE.key })[Symbol.asyncIterator]();
  const nextSynced = async () => {
    do map.apply((await updates.next()).value); while (map.position === "");
    return map.sorted();
  };
  expect(await nextSynced()).toHaveLength(11);
  await grpc.call(KV.method.deleteRange, RANGE);
  expect(await nextSynced()).toEqual([]);
  await grpc.call(KV.method.put, { key: bytes("p/a"), value: bytes("v") });
  expect(await nextSynced()).toEqual((await grpc.call(KV.method.range, RANGE)).kvs);

  const invalid = await failureOf(Array.fromAsync(watch.observe({})));
  expect(invalid.findDetails(ErrorInfoSchema)).toMatchObject([{ reason: "INVALID_REQUEST" }]);
  const end = failureOf(updates.next());
  grpc.close();
  await server.stop();
  expect((await end).code).toBe(Code.Unavailable);
});
