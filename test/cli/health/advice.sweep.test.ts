/** What an operator is told by real members, and that the advice works as printed. */

import { expect, test } from "bun:test";
import { connect } from "../../../src/client/mod.ts";
import { startServer } from "../../http/support.ts";
import { runTool } from "../tool.ts";

async function started() {
  const server = await startServer();
  const etcd = connect(server.url);
  const environment = { ETCDCTL_ENDPOINTS: server.url, ETCDCTL_COMMAND_TIMEOUT: "2m" };
  return {
    etcd,
    ctl: (line: string) => runTool(line.split(" "), { program: "keelson", environment }),
    async [Symbol.asyncDispose]() {
      etcd.close();
      await server.stop();
    },
  };
}

test("status reports a user that was denied a compaction, until its advice has been followed", async () => {
  await using cluster = await started();
  const { ctl } = cluster;
  const setUp = ["user add root:r", "user grant-role root root", "user add api:a", "put a 1", "auth enable"];
  for (const line of setUp) expect((await ctl(line)).code).toBe(0);
  expect((await ctl("compaction 2")).code).not.toBe(0);
  expect((await ctl("status --user root:r")).out).not.toContain("denied");
  expect((await ctl("compaction 2 --user api:a")).error).toContain("permission denied");
  expect((await ctl("status --user api:a")).out).toContain("has denied Compact, and");
  const { out } = await ctl("status --user root:r");
  expect(out).toContain("has denied Compact to the user api");
  await ctl(`${/`(user grant-role.*?)`/.exec(out)![1]} --user root:r`);
  expect((await ctl("compaction 2 --user api:a")).code).toBe(0);
  expect((await ctl("status --user root:r")).out).not.toContain("denied");
});

test("a namespace counts the watchers that are older than it, and no watcher twice", async () => {
  await using cluster = await started();
  const { ctl, etcd } = cluster;
  const watches = ["/acme/a", "/acme/b", "/other/"].map((prefix) => etcd.watch(prefix));
  await Promise.all(watches.map(({ begun }) => begun));
  const count = async () => /^Watchers: *(\d+)/m.exec((await ctl("namespace get acme")).out)![1];
  await ctl("namespace create acme --prefix /acme/");
  expect(await count()).toBe("2");
  await ctl("namespace create other --prefix /other/");
  expect(await count()).toBe("2");
});

test("rollback --only-missing brings back deleted keys, keeps later writes, and can be undone", async () => {
  await using cluster = await started();
  const { ctl, etcd } = cluster;
  let revision = 0;
  for (const name of ["a", "b", "c"]) revision = await etcd.put(`/acme/${name}`, "old");
  await etcd.deleteAll("/acme/");
  for (const name of ["b", "d"]) await etcd.put(`/acme/${name}`, "new");
  const state = async () => (await etcd.list("/acme/")).map((entry) => `${entry.key.at(-1)}=${entry.text()}`).join();
  const { out } = await ctl(`rollback --prefix /acme/ --to-revision ${revision} --only-missing --yes -w json`);
  expect(JSON.parse(out).plan).toMatchObject({ create: 2, update: 0, delete: 0 });
  expect(await state()).toBe("a=old,b=new,c=old,d=new");
  await ctl(`rollback --undo ${JSON.parse(out).planFile} --yes`);
  expect(await state()).toBe("b=new,d=new");
});
