import { expect, test } from "bun:test";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { Code, ConnectError } from "@connectrpc/connect";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { runTool } from "../cli/tool.ts";

/** A member that has no leader for its first five calls. */
async function startMember() {
  const refusals: (string | null)[] = [];
  let doneCount = 0;
  const answer = (_: unknown, { requestHeader }: { requestHeader: Headers }) => {
    if (refusals.length < 5) {
      refusals.push(requestHeader.get("hasleader"));
      throw new ConnectError("etcdserver: no leader", Code.Unavailable);
    }
    doneCount++;
    return {};
  };
  const member = createServer(connectNodeAdapter({
    routes: (router) => {
      router.service(KV, { put: answer, txn: answer });
    },
  }));
  await new Promise<void>((resolve) => member.listen(0, "127.0.0.1", resolve));
  const { port } = member.address() as AddressInfo;
  return { endpoint: `127.0.0.1:${port}`, seen: () => [refusals, doneCount], stop: () => member.close() };
}

test("a write waits for the end of an election, and is done once", async () => {
  const { endpoint, seen, stop } = await startMember();
  const args = ["put", "a", "1", "--endpoints", endpoint];
  expect(await runTool(args, { program: "keelson" })).toMatchObject({ code: 0, out: "OK\n", error: "" });
  expect(seen()).toEqual([Array(5).fill("true"), 1]);
  stop();
});

test("a transaction that was typed is not lost with the leader", async () => {
  const { endpoint, seen, stop } = await startMember();
  const typed = { program: "keelson", isInputTerminal: true, input: "\nput a 1\n\n\n" } as const;
  const { code, error } = await runTool(["txn", "--endpoints", endpoint], typed);
  expect([code, error, seen()[1]]).toEqual([0, "etcdserver: no leader: trying again until Ctrl-C\n", 1]);
  stop();
});
