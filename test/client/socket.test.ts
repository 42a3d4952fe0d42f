import { expect, test } from "bun:test";
import { openSocket } from "../../src/client/grpc/socket.ts";
import { targetOf } from "../../src/client/grpc/target.ts";
import { descriptorCount, startStalledServer } from "../harness/stalled_server.ts";
import { execute } from "../processes/execute.ts";

test("dials to a dead machine that are given up do not accumulate descriptors, or outlast a client", async () => {
  const server = await startStalledServer();
  const target = targetOf(`http://127.0.0.1:${server.port}`, undefined);
  const opensWithin = (ms: number) =>
    new Promise<boolean>((resolve) => {
      const finish = (isOpen: boolean) => {
        clearTimeout(timer);
        socket.destroy();
        resolve(isOpen);
      };
      const timer = setTimeout(finish, ms, false);
      const socket = openSocket(target, { onOpen: () => finish(true), onData() {}, onClose() {} });
    });
  try {
    while (await opensWithin(300)) continue;
    const countBefore = descriptorCount();
    // If this process has paused, a dial may have timed out before the server's queue was full.
    for (let givenUpCount = 0; givenUpCount < 20;) if (!await opensWithin(5)) givenUpCount++;
    expect(descriptorCount() - countBefore).toBeLessThan(5);
    const program = `import { connect } from ${JSON.stringify(import.meta.resolve("../../src/client/grpc/mod.ts"))};
      await using etcd = connect(["127.0.0.1:${server.port}", "127.0.0.1:${server.port}"]);
      await etcd.get("a", { signal: AbortSignal.timeout(50) }).catch(({ code }) => console.log(code));`;
    expect((await execute(process.execPath, ["-e", program])).stdout).toBe("DEADLINE_EXCEEDED\n");
  } finally {
    server.stop();
  }
});
