/** What an operator is told by real members, and that the advice works as printed. */

import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Auth, KV } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/mod.ts";
import { startServer } from "../../http/support.ts";
import { runTool } from "../tool.ts";

async function started() {
  const server = await startServer();
  const etcd = connect(server.url);
  const environment = { ETCDCTL_ENDPOINTS: server.url, ETCDCTL_COMMAND_TIMEOUT: "2m" };
  return {
    etcd,
    url: server.url,
    ctl: (line: string) => runTool(line.split(" "), { program: "keelson", environment }),
    async [Symbol.asyncDispose]() {
      etcd.close();
      await server.stop();
    },
  };
}

test("status reports a user that was denied a compaction, but does not advise permitting it", async () => {
  await using cluster = await started();
  const { ctl } = cluster;
  const setUp = ["user add root:r", "user grant-role root root", "user add api:a", "put a 1", "auth enable"];
  for (const line of setUp) expect((await ctl(line)).code).toBe(0);
  expect((await ctl("compaction 2")).code).not.toBe(0);
  expect((await ctl("status --user root:r")).out).not.toContain("denied");
  expect((await ctl("compaction 2 --user api:a")).error).toContain("permission denied");
  expect((await ctl("status --user api:a")).out).toContain("has denied a compaction, and");
  const { out } = await ctl("status --user root:r");
  expect(out).toContain("has denied a compaction to the user api");
  expect(out).not.toContain("grant-role");
  await ctl("user delete api --user root:r");
  expect((await ctl("status --user root:r")).out).not.toContain("denied");
});

test.each(["", "read", "write", "readwrite"])(
  "status reports a compactor with the permission %j for its key",
  async (permission) => {
    await using cluster = await started();
    const { ctl } = cluster;
    const setUp = [
      ...["user add root:r", "user grant-role root root", "user add api:a", "role add api", "user grant-role api api"],
      "role grant-permission api readwrite --prefix /registry/",
      ...permission === "" ? [] : [`role grant-permission api ${permission} compact_rev_key`],
      "user add tenant:t",
      "auth enable",
    ];
    for (const line of setUp) expect((await ctl(line)).code).toBe(0);
    const api = connect(cluster.url, { user: "api", password: "a" });
    const write = (name: string) => {
      const key = utf8(name);
      return api.call(KV.txn, { success: [{ request_put: { key } }], failure: [{ request_range: { key } }] });
    };
    try {
      await expect(write("other")).rejects.toThrow("permission denied");
      expect((await ctl("status --user root:r")).out).not.toContain("denied");
      if (permission === "readwrite") {
        await write("compact_rev_key");
        expect((await ctl("compaction 2 --user api:a")).error).toContain("permission denied");
      } else await expect(write("compact_rev_key")).rejects.toThrow("permission denied");
      expect((await ctl("compaction 1 --user tenant:t")).error).toContain("permission denied");
      const { out } = await ctl("status --user root:r");
      expect(out).toContain("has denied a compaction to the user api");
      for (const [, step] of out.matchAll(/`((?:user|role) .*?)`/g)) {
        expect((await ctl(`${step} --user root:r`)).code).toBe(0);
      }
      expect((await ctl("status --user root:r")).out).not.toMatch(/user api|grant-role/);
      await write("compact_rev_key");
      expect((await ctl("compaction 2 --user api:a")).code).toBe(0);
      await write("compact_rev_key");
      expect((await ctl("status --user root:r")).out).not.toContain("denied");
    } finally {
      api.close();
    }
  },
);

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

test("top shows nothing on an idle member, even with several viewers", async () => {
  await using cluster = await started();
  const views = await Promise.all([1, 2, 3].map(() => cluster.ctl("top -w json")));
  expect(views.map(({ out }) => JSON.parse(out).clients)).toEqual([[], [], []]);
});

test("top counts a login as a read of its user, and a failed one for its address", async () => {
  await using cluster = await started();
  const { ctl, etcd } = cluster;
  for (const line of ["user add root:r", "user grant-role root root", "user add app:a", "auth enable"]) await ctl(line);
  let view: string | undefined;
  const viewing = ctl("top -w json --user root:r").then(({ out }) => view = out);
  while (view === undefined) {
    await etcd.call(Auth.authenticate, { name: "app", password: "a" });
    await expect(etcd.call(Auth.authenticate, { name: "stranger", password: "a" })).rejects.toThrow();
  }
  const clients: Record<string, string | number>[] = JSON.parse(await viewing).clients;
  const rows = clients.map((
    one,
  ) => [one.name, one.readsPerSecond !== 0, one.writesPerSecond, one.refusalsPerSecond !== 0]);
  expect(rows.sort()).toEqual([["127.0.0.1", true, 0, true], ["app", true, 0, false]]);
});

test("space opens the folders that take nearly everything, but not one of many small keys", async () => {
  await using cluster = await started();
  const { ctl, etcd } = cluster;
  const namesOf = async (line: string) =>
    JSON.parse((await ctl(`${line} -w json`)).out).items.map(({ name }: { name: string }) => name);
  await etcd.put("compact_rev_key", "1");
  await etcd.put("/registry/pods/a/p", "x".repeat(3000));
  await etcd.put("/registry/nodes/n", "x".repeat(2000));
  expect(await namesOf("space")).toEqual(["/registry/pods/", "/registry/nodes/", "compact_rev_key"]);
  expect(await namesOf("space /")).toEqual(["/registry/"]);
  expect(JSON.parse((await ctl("space -w json")).out)).toMatchObject({ total: { keys: 3 }, otherBytes: 0 });
  for (let i = 0; i < 10; i++) await etcd.put(`/registry/pods/b/${i}`, "x".repeat(10_000));
  expect(await namesOf("space --limit 3")).toEqual(["/registry/pods/b/", "/registry/pods/a/", "/registry/nodes/"]);
});

test("doctor does not take one manual compaction for a compactor, but recognizes that of Kubernetes", async () => {
  await using cluster = await started();
  const { ctl, etcd } = cluster;
  const verdict = async () => {
    const { findings } = JSON.parse((await ctl("doctor -w json")).out);
    return findings.find(({ about }: { about: string }) => about === "history")?.code;
  };
  await etcd.put("a", "1");
  await ctl("compaction 2");
  expect(await verdict()).toBe("COMPACTION_UNCONFIRMED");
  await etcd.put("compact_rev_key", "2");
  expect(await verdict()).toBe("COMPACTED_BY_KUBERNETES");
});
