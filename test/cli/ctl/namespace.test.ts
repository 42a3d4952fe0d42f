import { afterAll, beforeAll, expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { KV } from "../../../src/client/messages/mod.ts";
import { type Client, connect } from "../../../src/client/mod.ts";
import { startServer, type TestServer } from "../../http/support.ts";
import { runTool, type ToolOptions } from "../tool.ts";

let server: TestServer;
let etcd: Client;
beforeAll(async () => {
  server = await startServer();
  etcd = connect(`http://127.0.0.1:${server.port}`);
});
afterAll(async () => {
  etcd.close();
  await server.stop();
});

function run(line: string, options: ToolOptions = {}) {
  const environment = { ETCDCTL_ENDPOINTS: `127.0.0.1:${server.port}` };
  return runTool(line.split(" "), { program: "keelson", environment, ...options });
}

async function json(line: string) {
  return JSON.parse((await run(`${line} -w json`)).out);
}

test("usage and history are shown beside the limits, and an update keeps the limits that it does not name", async () => {
  expect((await run("namespace list")).out).toBe("No namespaces\n");
  await run("namespace create acme --prefix /acme/ --bytes 2GiB --keys 4 --requests-per-second 500");
  for (const [key, value] of [["a", "old"], ["a", "new"], ["b", "two"]]) await etcd.put(`/acme/${key}`, value);
  expect((await run("namespace list")).out).toMatch(
    /acme │ +\/acme\/ │ +│ 20 B of 2.1 GB \(0%\) │ 2 of 4 \(50%\) │ +10 B │ +0 │ +0 │ +[01] of 500/,
  );
  expect(await run("namespace update acme --keys 1 --requests-per-second 0")).toMatchObject({
    out: "Namespace acme updated\n",
    error: expect.stringContaining("exceeds its quota"),
  });
  expect(await json("namespace get acme")).toEqual({
    name: "acme",
    prefix: "/acme/",
    each: false,
    limits: { bytes: 2 ** 31, keys: 1, historyBytes: 0, leases: 0, watchers: 0, requestsPerSecond: 0, readOnly: false },
    usage: {
      ...{ bytes: 20, keys: 2, historyBytes: 10, leases: 0, watchers: 0, requestsPerSecond: expect.any(Number) },
      ...{ storedBytes: 3 * 53, shareBytes: expect.any(Number) },
    },
    isCounting: false,
  });
  expect((await run("__complete -- zsh .a namespace get")).out).toContain("acme");
  expect((await run("namespace delete acme")).out).toBe("Namespace acme deleted; its keys were kept\n");
  expect((await etcd.list("/acme/")).length).toBe(2);
});

test("names and prefixes take any bytes, and are printed as they are typed", async () => {
  const name = String.raw`\xff\x00\x1b\\` + "ü";
  const prefix = String.raw`\xfe\xff`;
  await run(`namespace create ${name} --prefix ${prefix}`);
  await etcd.put(Uint8Array.of(0xfe, 0xff, 1), "in");
  await etcd.put(Uint8Array.of(0xff), "out");
  expect(await json(`namespace get ${name}`)).toMatchObject({ name, prefix, usage: { keys: 1 } });
  expect(await json(`namespace delete ${name} --delete-keys --yes`)).toEqual({ name, prefix, deletedKeys: 1 });
  expect((await etcd.get(Uint8Array.of(0xff)))?.text()).toBe("out");
});

test.each(["/team10/a", "/team1-old/a"])("a prefix that takes in the sibling %s gets a warning", async (sibling) => {
  for (const key of ["/team1/a", sibling]) await etcd.put(key, "");
  const { code, error } = await run("namespace create team1 --prefix /team1");
  expect([code, error]).toEqual([0, expect.stringContaining(`also matches ${sibling}. That key now`)]);
  const line = "namespace delete team1 --delete-keys";
  expect((await run(`${line} --yes`)).error).toMatch(new RegExp(`also matches ${sibling}[^]*--force`));
  expect((await run(`${line} --force`)).error).not.toContain("also matches");
  expect((await run(`${line} --yes --force`)).out).toBe("Namespace team1 deleted with 2 keys\n");
});

test.each([
  ["/", "unset shell variable"],
  ["/shop", "also matches /shop2/password"],
  ["/t/bl", 'covers "/t/blue/" of role blue'],
  ["/t//", "empty segment"],
  ["/shop/\\x20", "white space"],
  ["/t/", 'covers "/t/blue/" of role blue and "/t/red/" of role red'],
])("--role grants the prefix %s only with --force", async (prefix, doubt) => {
  await etcd.put("/shop2/password", "theirs");
  for (const name of ["blue", "red"]) {
    for (const line of [`role add ${name}`, `role grant-permission ${name} --prefix read /t/${name}/`]) await run(line);
  }
  const line = `namespace create shop --prefix ${prefix} --role`;
  expect(await run(line)).toMatchObject({ code: 1, error: expect.stringMatching(new RegExp(`${doubt}[^]*--force`)) });
  expect([(await run("namespace get shop")).code, (await run("role get shop")).code]).toEqual([1, 1]);
  expect((await run(`${line} --force`)).out).toContain("Role shop can read and write");
  for (const line of ["namespace delete shop", "role delete shop"]) await run(line);
});

test("the parent of one other role's keys is granted and deleted only with --force", async () => {
  for (const line of ["role add one", "role grant-permission one --prefix readwrite /tenants/one/"]) await run(line);
  await etcd.put("/tenants/one/a", "");
  const refused = { code: 1, error: expect.stringMatching(/of role one[^]*--force/) };
  for (
    const line of ["namespace create tenant --prefix /tenants/ --role", "namespace delete tenant --delete-keys --yes"]
  ) {
    expect(await run(line)).toMatchObject(refused);
    expect(await etcd.get("/tenants/one/a")).toBeDefined();
    expect((await run(`${line} --force`)).code).toBe(0);
  }
  expect(await etcd.get("/tenants/one/a")).toBeUndefined();
});

test("--role accepts a prefix that is clear, also without a final slash or with roles inside it", async () => {
  for (const name of ["web", "db"]) {
    for (const line of [`role add ${name}`, `role grant-permission ${name} --prefix read /firm/${name}/`]) {
      await run(line);
    }
  }
  for (const key of ["/solo/a/b", "app.users/1", "b:users/1"]) await etcd.put(key, "");
  for (const [name, prefix] of [["firm", "/firm/"], ["solo", "/solo"], ["dotted", "app."], ["b", "b:"]]) {
    expect((await run(`namespace create ${name} --prefix ${prefix} --role`)).code).toBe(0);
    expect((await run(`namespace delete ${name} --delete-keys --yes`)).code).toBe(0);
  }
});

test("a prefix without a final slash gets a note, and a refused write a remedy", async () => {
  expect((await run("namespace create open --prefix /open --keys 1")).error).toContain("also matches /open-copy/");
  await etcd.put("/open/a", "1");
  expect((await run("put /open/b 1")).error).toMatch(/limited to 1 key\nFree some/);
  await run("namespace delete open");
  expect((await run("namespace create open --prefix /open/")).error).toBe("");
  await run("namespace delete open");
});

test("keys are deleted only after a confirmation", async () => {
  await run("namespace create doomed --prefix /doomed/");
  await etcd.put("/doomed/a", "1");
  const line = "namespace delete doomed --delete-keys";
  expect(await run(line, { input: "y\n" })).toMatchObject({ code: 128, error: expect.stringContaining("1 key") });
  for (const input of ["\n", "no\n", ""]) expect((await run(line, { input, isInputTerminal: true })).code).toBe(1);
  expect((await json("namespace get doomed")).usage.keys).toBe(1);
  expect((await run(line, { input: "y\n", isInputTerminal: true })).out).toBe("Namespace doomed deleted with 1 key\n");
  expect(await etcd.list("/doomed/")).toEqual([]);
});

test("get lists the children of --each beyond one page", async () => {
  await run("namespace create many --prefix /many/ --each --keys 2");
  for (let batch = 0; batch < 11; batch++) {
    const puts = Array.from({ length: 100 }, (_, at) => ({ request_put: { key: utf8(`/many/${batch}-${at}/key`) } }));
    await etcd.call(KV.txn, { success: puts });
  }
  const { children, childCount } = await json("namespace get many");
  expect([childCount, new Set(children.map((child: { prefix: string }) => child.prefix)).size]).toEqual([1100, 1100]);
  expect((await run("namespace get many")).out).toMatch(/Keys: +1100 \(2 each\)[^]*\/many\/9-99\/ │.*│ 1 of 2 \(50%\)/);
});

test("--role creates the role for the prefix, and never extends another", async () => {
  const create = "namespace create team --prefix /team/ --role";
  expect((await run(create)).out).toBe("Namespace team created\nRole team can read and write /team/\n");
  const granted = (await run("role get team")).out;
  expect(granted).toMatch(/KV Read:\n\t\[\/team\/, \/team0\).*\nKV Write:\n\t\[\/team\/, \/team0\)/);
  await run("namespace delete team");
  expect((await run("namespace create team --prefix /other/ --role")).error).toContain("already exists");
  expect((await run("role get team")).out).toBe(granted);
  expect((await run(create)).code).toBe(0);
});

test("a reused name or prefix is refused or warned of, with the command that makes it safe", async () => {
  const create = "namespace create reused --prefix /reused/";
  for (const line of [`${create} --role`, "user add former --no-password", "user grant-role former reused"]) {
    await run(line);
  }
  await etcd.put("/reused/secret", "1");
  expect((await run("namespace delete reused --delete-keys --yes")).error).toMatch(/--rev[^]*role delete reused\n$/);
  expect(await run(`${create} --role`)).toMatchObject({
    code: 1,
    error: expect.stringMatching(/former.*\n.*role delete/),
  });
  const commands = [...(await run(create)).error.matchAll(/: keelson (.*)/g)].map(([, command]) => command);
  expect(commands).toEqual([expect.stringMatching(/^compaction \d+$/), "role delete reused"]);
  for (const line of [`${commands[0]} --physical`, commands[1]]) expect((await run(line)).code).toBe(0);
  expect((await run("namespace delete reused")).error).toBe("");
  expect(await run(`${create} --role`)).toMatchObject({ code: 0, error: "" });
});

test("--role refuses a prefix that has only history, until that is compacted or --force is given", async () => {
  const create = (name: string) => `namespace create ${name} --prefix /${name}/ --role`;
  for (const name of ["used", "meant", "left"]) {
    await etcd.put(`/${name}/secret`, "1");
    await etcd.delete(`/${name}/secret`);
  }
  const revision = await etcd.put("/used/current", "1");
  expect((await run(create("used"))).code).toBe(0);
  expect((await run(create("meant"))).code).toBe(1);
  expect((await run(`${create("meant")} --force`)).code).toBe(0);

  const { code, error } = await run(create("left"));
  expect([code, error]).toEqual([1, expect.stringMatching(/deleted values[^]*--force/)]);
  expect([(await run("namespace get left")).code, (await run("role get left")).code]).toEqual([1, 1]);
  const readSecret = `get /left/secret --print-value-only --rev ${revision - 2}`;
  expect((await run(readSecret)).out).toBe("1\n");
  await run(/keelson (compaction \d+)/.exec(error)![1]);
  expect((await run(create("left"))).code).toBe(0);
  expect((await run(readSecret)).error).toContain("compacted");
});

test("one refusal names every doubt that --force would waive", async () => {
  await etcd.put("/former//secret", "1");
  await etcd.delete("/former//secret");
  const { code, error } = await run("namespace create doubted --prefix /former// --role");
  expect([code, error]).toEqual([1, expect.stringMatching(/empty segment[^]*deleted values[^]*--force/)]);
});

test("one child gets other limits, is made read-only, and returns to those of its namespace", async () => {
  await run("namespace create teams --prefix /teams/ --each --keys 1");
  expect((await run("namespace update teams --child red --keys 2")).out).toBe(
    "Namespace teams updated for /teams/red/\n",
  );
  for (const key of ["red/1", "red/2", "blue/1"]) await etcd.put(`/teams/${key}`, "");
  await run("namespace update teams --child /teams/red/ --read-only");
  expect((await run("del /teams/red/1")).error).toMatch(/is read-only\nHave root run/);
  expect((await run("namespace usage /teams/")).out).toMatch(/blue.*1 of 1[^]*red\/ \(read-only\).*2 of 2/);
  await run("namespace update teams --child red --reset");
  expect((await json("namespace usage /teams/red/")).tenants).toMatchObject([{ limits: { keys: 1, readOnly: false } }]);
  expect((await run("namespace update teams --read-only --bytes 2GiB")).error).toContain("add up to 4.3 GB");
  expect((await json("namespace delete teams --delete-keys --yes")).deletedKeys).toBe(3);
});

test("bad input gets a clear error and changes nothing", async () => {
  await run("namespace create taken --prefix /taken/");
  const definitions = async () => (await etcd.list("__keelson/")).map((entry) => entry.text());
  const before = await definitions();
  const errors = {
    "create": "requires the namespace's name",
    "create a": "requires --prefix",
    "create a --prefix /a/ --bytes 2XB": "such as 1048576, 500MB or 2GiB",
    "create a --prefix /a/ --keys -1": "invalid argument",
    "create a --prefix /a/ --keys 18446744073709551615": "too large",
    "create a --prefix /a/ --each --role": "cannot be used with --each",
    "create a --prefix /a/ -w fields": "not supported as output format",
    "create a --prefix /\ufffd/": "not valid UTF-8",
    "create root --prefix /a/ --role": "full access",
    "create \\xff --prefix /a/ --role": "valid UTF-8",
    "create taken --prefix /a/": "exists",
    "create a --prefix /taken/below/": "overlaps",
    "update taken": "requires --bytes",
    "update taken --history-bytes 1x": "invalid --history-bytes",
    "update taken --reset": "requires --child",
    "update taken --child= --keys 1": "--child is empty",
    "update taken --child red --keys 1": "has no children",
    "update many --child a/b --keys 1": "only at its end",
    "update absent --keys 1": "does not exist",
    "get absent": 'Error: namespace "absent" does not exist',
    "delete absent": "does not exist",
  };
  for (const [line, text] of Object.entries(errors)) {
    const { code, out, error } = await run(`namespace ${line}`);
    expect([line, code > 0, out, error]).toEqual([line, true, "", expect.stringContaining(text)]);
  }
  expect(await definitions()).toEqual(before);
});
