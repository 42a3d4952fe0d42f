/** What tutorials get wrong about etcd. Standard output and exit codes stay etcdctl's. */

import { afterAll, describe, expect, test } from "bun:test";
import { startServer } from "../http/support.ts";
import { runTool } from "./tool.ts";

const server = await startServer();
afterAll(() => server.stop());

describe.each(["keelson", "etcdctl"] as const)("%s", (program) => {
  const run = (line: string, isTerminal = false) =>
    runTool([...line.split(" "), "--endpoints", server.url, "--command-timeout", "60s"], { program, isTerminal });

  test("only a terminal is told that a permission covers one key", async () => {
    await run(`role add ${program}`);
    const grant = `role grant-permission ${program} read /shop/`;
    const silent = { code: 0, out: `Role ${program} updated\n`, error: "" };
    expect(await run(grant)).toMatchObject(silent);
    expect(await run(grant, true)).toMatchObject({
      ...silent,
      error: 'This covers only the key "/shop/". For all keys that begin with it, add --prefix.\n',
    });
    for (const range of ["--prefix", "--prefix=false", "--from-key", "/store/"]) {
      expect(await run(`${grant} ${range}`, true)).toMatchObject(silent);
    }
  });

  test("a role that is assumed to be built in is explained, and another missing one is not", async () => {
    await run(`user add ${program} --no-password`);
    const lines = ["role get %", "role delete %", "role grant-permission % read k", "role revoke-permission % k"];
    for (const line of [...lines, `user grant-role ${program} %`]) {
      for (const [role, hint] of [["etcd-cluster", "--peer-client-cert-auth"], ["guest", "--auth-guest-role"]]) {
        expect(await run(line.replace("%", role))).toMatchObject({
          code: 1,
          out: "",
          error: expect.stringContaining(hint),
        });
      }
      expect((await run(line.replace("%", "other"))).error).toBe(
        "Error: etcdserver: role name not found\nSee `role list`.\n",
      );
    }
  });

  test("a flag for the expiry of leases is told where a TTL is set", async () => {
    expect(await run("lease grant 5 --lease-grant-timeout=5s")).toMatchObject({
      code: 1,
      out: "",
      error: expect.stringContaining("`lease grant TTL`"),
    });
  });
});
