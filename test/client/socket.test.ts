import { expect, test } from "bun:test";
import { openSocket } from "../../src/client/grpc/socket.ts";
import { targetOf } from "../../src/client/grpc/target.ts";
import { descriptorCount, startStalledServer } from "../harness/stalled_server.ts";

test("dials to a dead machine that are given up do not accumulate descriptors", async () => {
  const server = await startStalledServer(), target = targetOf(`http://127.0.0.1:${server.port}`, undefined);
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
    for (let i = 0; i < 20; i++) expect(await opensWithin(5)).toBe(false);
    expect(descriptorCount() - countBefore).toBeLessThan(5);
  } finally {
    server.stop();
  }
});
