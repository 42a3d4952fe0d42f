import { expect, test } from "bun:test";
import { memberSource } from "../../../src/cli/backup/member_source.ts";
import { openTransports } from "../../../src/client/grpc/mod.ts";
import { Caller } from "../../../src/client/mod.ts";
import { Cluster, KV } from "../../../src/client/messages/mod.ts";
import { CuttingProxy } from "../../client/cutting_proxy.ts";
import { startServer } from "../../http/support.ts";

test("the archiver learns of a new connection, after which the member may have another log", async () => {
  const server = await startServer();
  const proxy = await CuttingProxy.start(server.port);
  const caller = new Caller(openTransports([proxy.url], {}), {});
  try {
    const source = memberSource({ caller, deadline: () => ({}) });
    const { connection } = await source.status(10_000);
    expect((await source.status(10_000)).connection).toBe(connection);
    proxy.cut();
    expect((await source.status(10_000)).connection).not.toBe(connection);
  } finally {
    caller.close();
    proxy.close();
    await server.stop();
  }
});

test.each([true, false])(
  "behind a gRPC proxy, the member is current only if a read succeeds: %p",
  async (hasQuorum) => {
    const call = async (method: unknown) => {
      if (method === Cluster.memberList) return { members: [] };
      if (method === KV.range && !hasQuorum) throw new Error("no leader");
      return { header: { revision: 1n }, isLearner: false };
    };
    const source = memberSource({ caller: { call, transport: {} } as never, deadline: () => ({}) });
    expect((await source.status(10_000)).isCurrent).toBe(hasQuorum);
  },
);
