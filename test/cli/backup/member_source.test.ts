import { expect, test } from "bun:test";
import { memberSource } from "../../../src/cli/backup/member_source.ts";
import { openTransports } from "../../../src/client/grpc/mod.ts";
import { Caller } from "../../../src/client/mod.ts";
import { CuttingProxy } from "../../client/cutting_proxy.ts";
import { startServer } from "../../http/support.ts";

test("the archiver learns of a new connection, after which the member may have another log", async () => {
  const server = await startServer(), proxy = await CuttingProxy.start(server.port);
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
