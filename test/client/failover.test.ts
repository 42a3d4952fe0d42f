/** A client with several endpoints, which fail and return one after the other. */

import { afterAll, expect, test } from "bun:test";
import { connect as connectGrpc } from "../../src/client/grpc/mod.ts";
import { connect } from "../../src/client/mod.ts";
import { startServer } from "../http/support.ts";
import { CuttingProxy } from "./cutting_proxy.ts";

const server = await startServer();
afterAll(() => server.stop());

for (const [name, open] of Object.entries({ "over Connect": connect, "over gRPC": connectGrpc })) {
  test(`${name}, calls, watches and locks go on at the endpoint that is left`, async () => {
    const proxies = [await CuttingProxy.start(server.port), await CuttingProxy.start(server.port)];
    const writer = connectGrpc(server.url);
    const etcd = open(proxies.map(({ url }) => url));
    const watch = etcd.watch(`${name}/`);
    await watch.begun;
    const lock = await etcd.lock(`${name} lock`);
    for (let round = 0; round < 4; round++) {
      const gone = round % 2;
      const { port } = proxies[gone];
      proxies[gone].close();
      await writer.put(`${name}/writer`, String(round));
      // This read finds the other endpoint. A put on a connection that is just being lost would fail.
      expect((await etcd.get(`${name}/writer`))?.text()).toBe(String(round));
      await etcd.put(`${name}/own`, String(round));
      for (const key of ["writer", "own"]) {
        const { value } = await watch.next();
        expect(value).toMatchObject({ type: "put", entry: { key: `${name}/${key}` } });
      }
      expect((await etcd.txn().when(lock.condition).commit()).succeeded).toBe(true);
      proxies[gone] = await CuttingProxy.start(server.port, port);
    }
    await lock.release();
    for (const closing of [etcd, writer, ...proxies]) closing.close();
  });
}
