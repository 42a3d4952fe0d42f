import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect } from "../../../src/client/mod.ts";
import { startServer, type TestServer } from "../../http/support.ts";
import { startProxy } from "../../server/proxy/grpc/support.ts";
import { runTool } from "../tool.ts";

let server: TestServer;
let etcd: Client;
let directory: string;
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-export-"));
  server = await startServer();
  etcd = connect(`http://127.0.0.1:${server.port}`);
});
afterAll(async () => {
  etcd.close();
  await server.stop();
  rmSync(directory, { recursive: true });
});

function run(line: string, ...more: string[]) {
  const environment = { ETCDCTL_ENDPOINTS: `127.0.0.1:${server.port}`, TMPDIR: directory };
  return runTool([...line.split(" "), ...more], { program: "keelson", environment });
}

function runAt({ port }: TestServer, line: string) {
  const environment = { TMPDIR: directory };
  return runTool(`${line} --endpoints 127.0.0.1:${port}`.split(" "), { program: "keelson", environment });
}

test("an export of no keys warns, and does not replace a file", async () => {
  const path = join(directory, "keys.export");
  await etcd.put("/e/a", "1");
  expect(await run("export --prefix /typo/", path)).toMatchObject({
    code: 0,
    error: expect.stringContaining("no keys"),
  });
  expect(await run("export --prefix /e/", path)).toMatchObject({ code: 0, error: "" });
  const good = readFileSync(path);
  await etcd.delete("/e/a");
  expect(await run("export --prefix /e/", path)).toMatchObject({
    code: 1,
    error: expect.stringContaining("was not replaced"),
  });
  expect([readFileSync(path), readdirSync(directory)]).toEqual([good, ["keys.export"]]);
});

test.each(["same.export", "same.json", "same.yaml"])("replacing %s by another prefix needs --force", async (name) => {
  const path = join(directory, name);
  const silent = { code: 0, error: "" };
  await etcd.put("/other/a", "1");
  // Only the beginning of a long text is read.
  for (const value of ["short", "line\n".repeat(20_000)]) {
    for (const key of ["/same/a", "/same/b"]) await etcd.put(key, key.endsWith("a") ? "1" : value);
    for (const line of ["export --prefix /other/", "export --all"]) {
      expect(await run("export --prefix /same/ --force", path)).toMatchObject(silent);
      const unnamed = { code: 1, error: expect.stringMatching(/JSON does not record the cluster[^]*--force/) };
      expect(await run("export --prefix /same/", path)).toMatchObject(name.endsWith(".json") ? unnamed : silent);
      const refusal = expect.stringMatching(/is the export of \/same\/[^]*--force/);
      expect(await run(line, path)).toMatchObject({ code: 1, error: refusal });
      expect(readFileSync(path, "latin1")).not.toContain("/other/a");
      expect(await run(`${line} --force`, path)).toMatchObject(silent);
      expect(readFileSync(path, "latin1")).toContain("/other/a");
    }
  }
});

test("another cluster's export, plan or snapshot is refused unless forced", async () => {
  const [exported, snapshot, plan] = ["own.export", "own.db", "own.plan"].map((name) => join(directory, name));
  await etcd.put("/own/a", "1");
  await run("export --prefix /own/", exported);
  const yaml = join(directory, "own.yaml");
  await run("export --prefix /own/", yaml);
  await run("snapshot save", snapshot);
  await etcd.put("/own/a", "2");
  const rollBack = `rollback --prefix /own/ --yes --from ${snapshot}`;
  const good = readFileSync(exported);
  expect((await run(`${rollBack} --plan-file ${plan}`)).code).toBe(0);

  // The second cluster has the first one's ID, as one has that is founded again with the same flags.
  const [other, refounded] = [await startServer({}, { clusterToken: "other" }), await startServer()];
  try {
    expect((await runAt(other, rollBack)).out).toContain("1 created");
    for (const at of [other, refounded]) await runAt(at, "put /own/a theirs");
    for (
      const [at, line, text] of [
        [other, `export --prefix /own/ ${exported}`, "was made for cluster"],
        [refounded, `export --prefix /own/ ${exported}`, "another cluster with the same ID"],
        [other, `export --prefix /own/ ${yaml}`, "was made for cluster"],
        [refounded, `export --prefix /own/ ${yaml}`, "another cluster with the same ID"],
        [refounded, `rollback --undo ${plan} --overwrite --yes`, "another cluster with the same ID"],
        [other, rollBack, "none of this cluster's members"],
        [refounded, rollBack, "this cluster is only at 2"],
        [other, `export --prefix /unrelated/ ${exported}`, "was made for cluster"],
        [other, `rollback --undo ${plan} --overwrite --yes`, "was made for cluster"],
      ] as const
    ) {
      expect(await runAt(at, line)).toMatchObject({
        code: 1,
        error: expect.stringMatching(new RegExp(`${text}[^]*--force`)),
      });
    }
    expect([readFileSync(exported), (await runAt(other, "get /own/a")).out]).toEqual([good, "/own/a\ntheirs\n"]);
    for (const at of [other, refounded]) expect((await runAt(at, `${rollBack} --force`)).out).toContain("1 updated");
    expect((await runAt(other, `export --prefix /own/ --force ${exported}`)).code).toBe(0);
    expect((await runAt(refounded, `export --prefix /own/ --force ${yaml}`)).code).toBe(0);
  } finally {
    await Promise.all([other.stop(), refounded.stop()]);
  }
});

test.each([
  // The snapshot is of revision 3, after `put /a 1` and `put /b 1`.
  ["its own past", ["put /a 1", "put /b 1", "put /a 2", "del /b"], undefined],
  ["another value", ["put /a 0", "put /b 1", "put /a 2"], "/a"],
  ["a key that it never had", ["put /a 1", "put other 1", "put /a 2"], "/b"],
  ["another value, after a compaction", ["put /a 1", "put /b 0", "put /a 2", "compaction 4"], "/b"],
  ["a key of another age, after a compaction", ["put /b 1", "put /a 1", "put /a 2", "put /b 2", "compaction 5"], "/a"],
])("a cluster with the same IDs is compared with a snapshot that has %s", async (_, lines, key) => {
  const snapshot = join(directory, "twin.db");
  const [source, twin] = [await startServer(), await startServer()];
  try {
    for (const line of ["put /a 1", "put /b 1", `snapshot save ${snapshot}`]) await runAt(source, line);
    for (const line of lines) await runAt(twin, line);
    const { code, error } = await runAt(twin, `rollback --all --yes --from ${snapshot}`);
    expect([code, /differs in (\S+)/.exec(error)?.[1]]).toEqual([key === undefined ? 0 : 1, key]);
  } finally {
    await Promise.all([source.stop(), twin.stop()]);
  }
});

test.each([
  ["none of its keys", ["put other 1", "put /t/own 1", "compaction 3"], "1 deleted"],
  ["its keys at the same create revisions, but rewritten", ["put /t/a 0", "put /t/a 2", "compaction 3"], "1 to update"],
  ["all its keys unchanged, but not its revision", ["put /t/a 1", "put /t/own 1", "compaction 3"], "1 deleted"],
])("a snapshot changes a cluster that has %s only with --force", async (_, lines, result) => {
  const snapshot = join(directory, "unconfirmed.db");
  const [source, twin] = [await startServer(), await startServer()];
  try {
    for (const line of ["put /t/a 1", `snapshot save ${snapshot}`]) await runAt(source, line);
    for (const line of lines) await runAt(twin, line);
    const line = `rollback --prefix /t/ --yes --from ${snapshot}`;
    expect(await runAt(twin, line)).toMatchObject({
      code: 1,
      error: expect.stringMatching(/Nothing confirms[^]*--force/),
    });
    expect((await runAt(twin, `${line} --force`)).out).toContain(result);
  } finally {
    await Promise.all([source.stop(), twin.stop()]);
  }
});

test("a prune that creates a key with an empty segment needs --force", async () => {
  await etcd.put("/single/a/x", "1");
  const path = join(directory, "template.yaml");
  writeFileSync(path, "prefix: /single/\nkeys:\n  /single//x: new\n");
  const refusal = expect.stringMatching(/\/single\/\/x has an empty segment[^]*--force/);
  expect(await run("import --prune --yes", path)).toMatchObject({ code: 1, error: refusal });
  expect((await run("import --prune --yes --force", path)).out).toContain("1 deleted");
  await etcd.put("/single/b", "1");
  expect((await run("import --prune --yes", path)).out).toContain("1 deleted");
});

test("a YAML export that was cut short is imported only with --force, also if nothing would change", async () => {
  const path = join(directory, "cut.yaml");
  for (const key of ["/cut/a", "/cut/b"]) await etcd.put(key, "value");
  await run("export --prefix /cut/", path);
  writeFileSync(path, readFileSync(path, "utf8").split("  /cut/b")[0]);
  for (const line of ["import --yes", "import --yes --prune"]) {
    expect(await run(line, path)).toMatchObject({ code: 1, error: expect.stringMatching(/cut short[^]*--force/) });
  }
  expect(await etcd.list("/cut/")).toHaveLength(2);
  expect((await run("import --yes --prune --force", path)).out).toContain("1 deleted");
});

test("one refusal lists that an export was cut short, and the doubts about its plan", async () => {
  const path = join(directory, "doubts.yaml");
  for (const key of ["/doubts/a", "/doubts/b"]) await etcd.put(key, "value");
  await run("export --prefix /doubts/", path);
  writeFileSync(path, readFileSync(path, "utf8").split("  /doubts/b")[0].replace("/doubts/a", "/doubts//a"));
  const refusal = expect.stringMatching(/cut short[^]*has an empty segment[^]*--force/);
  expect(await run("import --yes --prune", path)).toMatchObject({ code: 1, error: refusal });
});

test("a rollback from an export file names the command that reads it", async () => {
  const path = join(directory, "mistaken.export");
  await etcd.put("/m/a", "1");
  await run("export --prefix /m/", path);
  const { code, error } = await run("rollback --prefix /m/ --yes --from", path);
  expect(code).not.toBe(0);
  expect(error).toContain("keelson import FILE --prune");
});

test("a preview points out a prefix that matches nothing, or that has no final slash", async () => {
  const revision = await etcd.put("/p/a", "1");
  const preview = (prefix: string) => run(`rollback --prefix ${prefix} --to-revision ${revision}`);
  expect((await preview("/typo/")).out).toContain("no key has this prefix");
  expect(await preview("/p/")).toMatchObject({ out: expect.stringContaining("Nothing to change.\n"), error: "" });
  expect((await preview("/p")).error).toContain("also matches /p-copy/");
});

test("--all prints the command that restores namespace definitions", async () => {
  await run("namespace create acme --prefix /acme/");
  const revision = await etcd.put("/acme/a", "1");
  await run("del --prefix", "");
  const { out } = await run(`rollback --all --to-revision ${revision} --yes`);
  const [, line] = /definitions are not restored\.\nTo restore.*\n {2}keelson (.*)\n/.exec(out)!;
  expect((await run("namespace get acme")).code).toBe(1);
  await run(line, "--yes");
  expect((await run("namespace get acme")).code).toBe(0);
});

test("JSON and YAML are chosen by name, and a binary export is imported whatever its name", async () => {
  await etcd.put("/t/port", "8080");
  await etcd.put("/t/logo", Uint8Array.of(0xff));
  const path = (name: string) => join(directory, name);
  for (const name of ["t.json", "t.YML", "t.YML", "t.export"]) {
    expect((await run("export --prefix /t/", path(name))).code).toBe(0);
  }
  expect(JSON.parse(readFileSync(path("t.json"), "utf8")).keys).toEqual({
    "/t/logo": { base64: "/w==" },
    "/t/port": "8080",
  });
  expect(readFileSync(path("t.YML"), "utf8").replace(/^# Keelson export.*\n/, "")).toBe(
    'prefix: /t/\nkeys:\n  /t/logo:\n    base64: /w==\n  /t/port: "8080"\n# End of export\n',
  );
  renameSync(path("t.export"), path("released.json"));
  for (const name of ["t.json", "t.YML", "released.json"]) {
    await run(`import --yes --prefix /${name}/`, path(name));
    expect((await etcd.list(`/${name}/`)).map(({ bytes }) => [...bytes])).toEqual([[0xff], [56, 48, 56, 48]]);
  }
  for (
    const [name, text] of [
      ["package.json", '{"name": "mine"}'],
      ["other.json", '{\n  "prefix": "app-",\n  "keys": {\n    "app-1": "a"\n  },\n  "other": 1\n}\n'],
      ["other.yaml", "prefix: app-\nkeys:\n  app-1: a\n  app-2: b\nother: 1\n"],
      ["long.yaml", `prefix: app-\nkeys:\n${`  - ${"x".repeat(1000)}\n`.repeat(100)}`],
    ]
  ) {
    writeFileSync(path(name), text);
    expect((await run("export --prefix /t/", path(name))).error).toContain("is not an export file");
    expect(readFileSync(path(name), "utf8")).toBe(text);
  }
  // Of a long export, only the beginning is read.
  await etcd.put("/t/text", "line\n".repeat(20_000));
  for (const name of ["t.json", "t.YML"]) {
    await run("export --prefix /t/ --force", path(name));
    writeFileSync(path(name), `${readFileSync(path(name), "utf8")}]`);
    expect((await run(`export --prefix /t/${name === "t.json" ? " --force" : ""}`, path(name))).code).toBe(0);
  }
});

test("a file whose prefix is empty prunes only with --force", async () => {
  await etcd.put("/kept/key", "value");
  const path = join(directory, "unset.yaml");
  writeFileSync(path, 'prefix: ""\nkeys:\n  feature: "on"\n');
  const { code, error } = await run("import --prune --yes", path);
  expect([code === 0, error]).toEqual([false, expect.stringMatching(/prefix is empty[^]*--force/)]);
  expect(await etcd.list("/kept/")).toHaveLength(1);
  expect((await run("import --yes", path)).code).toBe(0);
});

test("a rollback is checked through the gRPC proxy, also in the proxy's namespace", async () => {
  await run("namespace create proxied --prefix /proxied/ --each");
  await etcd.put("/proxied/red/1", "");
  const revision = await etcd.put("/proxied/red/2", "");
  await etcd.deleteAll("/proxied/");
  await run("namespace update proxied --keys 1");
  for (const [namespace, prefix] of [["", "/proxied/red/"], ["/proxied/", "red/"]]) {
    const proxy = await startProxy(server.url, { namespace });
    const line = `rollback --prefix ${prefix} --to-revision ${revision} --dry-run --endpoints ${proxy.doors.url}`;
    const { error } = await runTool(line.split(" "), { program: "keelson", environment: { TMPDIR: directory } });
    await proxy.stop();
    expect(error).toContain("is limited to 1 key, and the changes add 2");
  }
});

function fileWith(contents: string): string {
  const path = join(directory, "foreign.json");
  writeFileSync(path, contents);
  return path;
}

test.each(['{"404": "Not Found"}', '{"message": "Not Found"}'])(
  "the failed download %s prunes nothing",
  async (text) => {
    for (const name of ["a", "b", "message"]) await etcd.put(`/site/${name}`, "1");
    const before = (await run("get --prefix /site/")).out;
    expect((await run("import --prefix /site/ --prune --yes", fileWith(text))).error).toContain("a failed download");
    expect((await run("get --prefix /site/")).out).toBe(before);
  },
);

test("a flat map is imported below --prefix, and export does not replace it", async () => {
  const path = fileWith('{"b": 1.10, "a": "x"}');
  await etcd.put("/flat/old", "1");
  await etcd.put("/flat/a", "1");
  expect((await run("import --prune --force --yes", path)).error).toContain("names no prefix");
  expect((await run("import --prefix /flat/ --prune --yes", path)).out).toContain("(a flat map) into /flat/");
  expect((await run("get --prefix /flat/")).out).toBe("/flat/a\nx\n/flat/b\n1.10\n");
  expect((await run("export --prefix /flat/", path)).code).not.toBe(0);
  expect(readFileSync(path, "utf8")).toBe('{"b": 1.10, "a": "x"}');
});

test.each([["/one/a", "/two/a"], ["one", "two"], ["/team1/a", "/team2/a"]])(
  "the keys %s and %s keep their names",
  async (first, second) => {
    const path = fileWith(JSON.stringify({ [first]: "1", [second]: "2" }));
    expect(await run("import --yes", path)).toMatchObject({ code: 0, error: "" });
    expect((await run("get", second)).out).toBe(`${second}\n2\n`);
  },
);

test("the output of `get -w json` brings a key back with its lease", async () => {
  const lease = (await run("lease grant 600")).out.split(" ")[1];
  await run("put /dump/a 1 --lease", lease);
  const path = fileWith((await run("get --prefix /dump/ -w json")).out);
  await run("del /dump/a");
  expect((await run("import --live-leases attach --yes", path)).code).toBe(0);
  expect((await run("lease timetolive --keys", lease)).out).toContain("/dump/a");
});

test.each([
  ['{"/d1/a": "1"}', "/d1", "would become /d1/d1/a"],
  ['{"d8/a": "1"}', "/prod/d8/", "would become /prod/d8/d8/a"],
  ['{"/a": "1"}', "/d2/", "would become /d2//a"],
  ['{"a": "1"}', "/d3", "would become /d3a"],
  ['{"header":{},"kvs":[{"key":"YQ=="}],"count":1}', "/d4/", "--keys-only"],
  ['{"header":{},"kvs":[{"key":"YQ==","value":"YQ=="}],"more":true,"count":2}', "/d5/", "--limit"],
  ['[{"key":"a","flags":42,"value":""}]', "/d6/", "flags cannot be stored"],
  ['[{"key":"a","flags":0,"value":""},{"key":"b","flags":0,"value":"","namespace":"n"}]', "/d7/", "would be merged"],
])("importing %s into %s needs --force", async (contents, prefix, doubt) => {
  const line = `import --yes --prefix ${prefix}`;
  const path = fileWith(contents);
  expect(await run(line, path)).toMatchObject({ code: 1, error: expect.stringContaining(doubt) });
  expect((await run("get --prefix", prefix)).out).toBe("");
  expect((await run(line, path, "--force")).code).toBe(0);
});

test("an import counts only the file's keys, and refuses a dump that is empty or too large", async () => {
  for (const key of ["/n/a", "/n/b", "/n/c"]) await etcd.put(key, "1");
  expect((await run("import --yes", fileWith('{"/n/a": "1", "/n/c": "1"}'))).out).toContain(" 2 unchanged");
  for (const [contents, text] of [['{"header":{"revision":4}}', "has no keys"], ["{".padEnd(16_000_001), "Split it"]]) {
    const { code, error } = await run("import --yes", fileWith(contents));
    expect(code).not.toBe(0);
    expect(error).toContain(text);
  }
});

test("Consul's keys may get a leading slash, but not their own folder again", async () => {
  const path = fileWith('[{"key":"app/a","flags":0,"value":"MQ=="},{"key":"web/a","flags":0,"value":""}]');
  await etcd.put("/app/a", "old");
  expect((await run("import --prune --yes", path)).error).toContain("--prefix renames keys");
  expect((await run("import --prefix /app/ --prune --yes", path)).error).toContain("would become /app/app/a");
  expect((await run("import --prefix / --prune --yes", path)).error).toContain("unset shell variable");
  expect(await run("import --prefix / --yes", path)).toMatchObject({ code: 0, error: "" });
  expect((await run("get --prefix /app/")).out).toBe("/app/a\n1\n");
});

test("a grant on the common prefix of a file's keys is enough to import it", async () => {
  const grant = ["role add app", "role grant-permission app readwrite app. --prefix", "user grant-role app app"];
  for (const line of ["user add root:pw", "user add app:pw", ...grant, "auth enable"]) {
    expect((await run(line)).code).toBe(0);
  }
  const result = await run("import --yes --user app:pw", fileWith('{"app.a": "1", "app.b": "2"}'));
  await run("auth disable --user root:pw");
  expect(result).toMatchObject({ code: 0, error: "" });
  expect((await run("get --prefix app.")).out).toBe("app.a\n1\napp.b\n2\n");
}, 30_000);
