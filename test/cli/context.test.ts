import { afterAll, beforeAll, beforeEach, expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { commandPrefixOf } from "../../src/cli/console/command_prefix.ts";
import { chosenContext, CLIENT_FLAGS, readSettings } from "../../src/connection/mod.ts";
import { silentLogger } from "../../src/io/log.ts";
import { typedClientCommand } from "../../src/io/system/mod.ts";
import { type Console, FlagValues, parseFlags } from "../../src/terminal/command_line/mod.ts";
import { newSecret } from "../../src/transport/tls/mod.ts";
import { startServer, type TestServer } from "../http/support.ts";
import { runTool, type ToolOptions } from "./tool.ts";

const home = mkdtempSync(join(tmpdir(), "keelson-context-"));
const file = join(home, ".config/keelson/contexts.json");
const secret = join(home, "secret");
let servers: TestServer[];
let prod: string;
let staging: string;

beforeAll(async () => {
  writeFileSync(secret, newSecret(), { mode: 0o600 });
  servers = [await startServer(), await startServer()];
  [prod, staging] = servers.map(({ port }) => `127.0.0.1:${port}`);
  await run(`put name prod --endpoints ${prod}`);
  await run(`put name staging --endpoints ${staging}`);
});
beforeEach(async () => {
  rmSync(file, { force: true });
  await run(`context add prod --endpoints ${prod}`);
  await run(`context add staging --endpoints ${staging}`);
  await run(`context add safe --endpoints ${prod} --secret-file ${secret} --user alice`);
  await run("context use prod");
});
afterAll(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(home, { recursive: true });
});

function run(line: string, { environment, ...options }: ToolOptions = {}) {
  const variables = { HOME: home, TMPDIR: home, ...environment };
  return runTool(line.split(" "), { program: "keelson", ...options, environment: variables });
}

/** Returns what a command would read its settings from, without connecting. */
function invocationOf(args: string[], environment: object = {}, program: string = "keelson"): [FlagValues, Console] {
  const flags = new FlagValues(CLIENT_FLAGS);
  parseFlags(args, flags);
  // Credentials watch their files, and log when those are removed after the tests.
  const streams = { askSecret: async () => "typed", error: () => {}, log: async () => silentLogger };
  return [flags, { program, environment: { HOME: home, ...environment }, ...streams } as never];
}

test("the console's commands repeat no variable that is ignored beside the context", () => {
  const variables = { ETCDCTL_USER: "ann:word", ETCDCTL_CACERT: "ca.crt", ETCDCTL_AUTH_JWT_TOKEN: "token" };
  const prefixWith = (...args: string[]) => commandPrefixOf(...invocationOf(args, variables));
  expect(prefixWith()).toEndWith(" --context=prod");
  expect(prefixWith("--user", "bob")).toEndWith(" --context=prod --user=bob");
  expect(prefixWith() + prefixWith("--context", "staging")).not.toContain("ETCDCTL_");
  expect(prefixWith("--endpoints", staging).includes("ETCDCTL_USER=ann ")).toBe(process.platform !== "win32");
});

test("endpoints come before --context's variable, and that before the current context", async () => {
  const reached = async (flags: string, environment: Record<string, string> = {}) =>
    (await run(`get name --print-value-only${flags}`, { environment })).out.trim();
  expect(await reached("")).toBe("prod");
  expect(await reached(" --context staging", { KEELSON_CONTEXT: "prod" })).toBe("staging");
  expect(await reached("", { KEELSON_CONTEXT: "staging" })).toBe("staging");
  expect(await reached(` --endpoints ${staging}`, { KEELSON_CONTEXT: "safe" })).toBe("staging");
  expect((await run("endpoint health --context staging")).out).toContain(staging);
});

test("given endpoints and etcdctl get nothing from a context", async () => {
  await run("context use safe");
  expect(await readSettings(...invocationOf([]))).toMatchObject({
    endpoints: [prod],
    tls: { secret: { file: secret } },
    login: { name: "alice", password: "typed" },
  });
  const bare = { contextName: undefined, tls: undefined, login: undefined };
  expect(await readSettings(...invocationOf(["--endpoints", staging]))).toMatchObject(bare);
  expect(await readSettings(...invocationOf([], { ETCDCTL_ENDPOINTS: staging }))).toMatchObject(bare);
  expect(await readSettings(...invocationOf([], { KEELSON_CONTEXT: "safe" }, "etcdctl"))).toMatchObject(bare);
  expect(await readSettings(...invocationOf([]), { isLocal: true })).toMatchObject(bare);
  expect(chosenContext(...invocationOf(["-d", "example.com"]))).toBeUndefined();
  expect(chosenContext(...invocationOf([], { ETCDCTL_ENDPOINTS: "" }))).toBeUndefined();
});

test("a given credential replaces that of the context", async () => {
  await run(`cert issue bob --context safe --out ${home}`);
  const settings = (...args: string[]) => readSettings(...invocationOf(["--context", "safe", ...args]));
  expect((await settings("--user", "carol:pw")).login).toMatchObject({ name: "carol" });
  expect(await settings("--cert", join(home, "bob.crt"), "--key", join(home, "bob.key"))).toMatchObject({
    tls: { secret: { isRoot: false } },
    login: undefined,
  });
});

test("a context gets no credential from a variable, except its own user's password", async () => {
  const names = ["USER", "PASSWORD", "AUTH_JWT_TOKEN", "CERT", "KEY", "CACERT"].map((name) => `ETCDCTL_${name}`);
  const variables = {
    ...Object.fromEntries([...names, "KEELSON_SECRET_FILE"].map((name) => [name, "other"])),
    ETCDCTL_INSECURE_SKIP_TLS_VERIFY: "true",
  };
  const settings = (...args: string[]) => readSettings(...invocationOf(args, variables));
  expect(await settings()).toMatchObject({ tls: undefined, login: undefined, skipsVerification: false });
  expect(await settings("--context", "safe")).toMatchObject({
    tls: { secret: { file: secret } },
    login: { name: "alice", password: "other" },
  });
  expect((await settings("--context", "safe", "--user", "bob")).login).toMatchObject({
    name: "bob",
    password: "typed",
  });
  const both = { KEELSON_CONTEXT: "safe", ETCDCTL_ENDPOINTS: staging, ETCDCTL_USER: "bob:pw" };
  expect((await readSettings(...invocationOf([], both, "etcdctl"))).login).toMatchObject({ name: "bob" });
});

test("cert issue uses the context's secret in spite of the variable, and names the context", async () => {
  const environment = { KEELSON_SECRET_FILE: join(home, "missing") };
  expect(await run(`cert issue root --context safe --generation 0 --out ${home}`, { environment })).toMatchObject({
    code: 0,
    out: expect.stringContaining('"root" of the context safe'),
    error: "Warning: KEELSON_SECRET_FILE is ignored with the context safe.\n",
  });
});

test("questions name the cluster, and suggested commands the context", async () => {
  const typing = { isInputTerminal: true, input: "y\n" };
  await run("put /q/a 1");
  const { out, error } = await run("rollback --prefix /q/ --to-revision 1", typing);
  expect(error).toContain(`Cluster: prod (${prod})\nChange 1 key? [y/N] `);
  expect(out).toMatch(/rollback --undo \S+ --context prod\n/);
  await run(`namespace create q --prefix /q/ --endpoints ${staging}`);
  const deleted = await run(`namespace delete q --delete-keys --endpoints ${staging}`, typing);
  expect(deleted.error).toContain(`Cluster: ${staging}\nDelete`);
});

test("a suggested command repeats a credential's flag although its ignored variable is set", async () => {
  await run("put /r/a 1");
  const environment = { ETCDCTL_INSECURE_SKIP_TLS_VERIFY: "true" };
  const line = "rollback --prefix /r/ --to-revision 1 --yes --insecure-skip-tls-verify=false";
  expect((await run(line, { environment })).out).toContain("--context prod --insecure-skip-tls-verify=false");
});

test("a member's suggested commands name the default endpoint once there are contexts", () => {
  const before = process.env.XDG_CONFIG_HOME;
  process.env.XDG_CONFIG_HOME = join(home, ".config");
  const line = typedClientCommand("put", { endpoints: "127.0.0.1:2379" });
  if (before === undefined) delete process.env.XDG_CONFIG_HOME;
  else process.env.XDG_CONFIG_HOME = before;
  expect(line).toContain("127.0.0.1:2379");
});

test("commands read the context's backup, whose key is used for no other", async () => {
  const backup = mkdtempSync(join(home, "backup-"));
  await run(`context add prod --force --endpoints ${prod} --backup ${backup} --backup-key-file ${secret}`);
  for (const line of ["backup list", "backup verify", "rollback --all --from-backup --to-revision 1"]) {
    expect((await run(line)).error).toContain(`${secret} holds no key`);
  }
  expect((await run(`backup list --from ${backup}`)).error).toContain("there is no backup in");
  expect((await run("backup list --context staging")).error).toContain("the context staging has no backup");
});

test("list marks the context in effect, and deleting the current one leaves none", async () => {
  expect((await run("context list")).out).toMatch(/\n\* +prod .*\n +safe .* user alice /);
  await run("context delete prod");
  expect(JSON.parse((await run("context list -w json")).out)).toEqual({
    current: null,
    inEffect: null,
    contexts: [
      { name: "safe", endpoints: [prod], user: "alice", secretFile: secret },
      { name: "staging", endpoints: [staging] },
    ],
  });
  const shadowed = await run("context use safe -w json", { environment: { ETCDCTL_ENDPOINTS: prod } });
  expect([JSON.parse(shadowed.out).current, shadowed.error]).toEqual(["safe", expect.stringContaining("precedence")]);
});

test.each<[string, string, ToolOptions?]>([
  ["context add prod --endpoints a:1", "--force replaces it"],
  ["context add a/b --endpoints a:1", "not a valid name"],
  ["context add new", '"endpoints" not set'],
  ["context add new --endpoints a:b:c", "not an endpoint"],
  ["context add new --endpoints https://u:pw@a:1", "holds no password"],
  ["context add new --endpoints a:1 --user u:pw", "holds no password"],
  ["context add new --endpoints a:1 --password pw", "does not hold --password"],
  ["context add new --endpoints a:1 --cert c", "--cert needs --key"],
  ["context add new --endpoints a:1 --cacert missing", "cannot read --cacert"],
  ["context add new --endpoints a:1 --backup bucket", "not a backup URL"],
  ["context add new --endpoints a:1 -w fields", "not supported"],
  ["context use typo", "There are: prod, staging, safe"],
  ["context use", "one name, or --none"],
  ["context delete constructor", "no context"],
  ["put a 1 --context typo", "no context"],
  ["put a 1 --context prod --endpoints 127.0.0.1:1", "cannot be used with --endpoints"],
  ["put a 1 --context prod", "cannot be used with etcdctl", { program: "etcdctl" }],
  ["del a", "cannot be used with ETCDCTL_ENDPOINTS", {
    environment: { KEELSON_CONTEXT: "prod", ETCDCTL_ENDPOINTS: "127.0.0.1:1" },
  }],
  ["cert issue root", "the context prod has no secret", { environment: { KEELSON_SECRET_FILE: secret } }],
  ["put a 1", "KEELSON_CONTEXT is empty", { environment: { KEELSON_CONTEXT: "" } }],
])("%s is refused: %s", async (...[line, text, options]) => {
  const before = readFileSync(file, "utf8");
  const { code, error } = await run(line, options);
  expect([code === 0, error, readFileSync(file, "utf8")]).toEqual([false, expect.stringContaining(text), before]);
});

test.each([
  "{",
  "[]",
  '{"current":"a","contexts":{}}',
  '{"contexts":{"a":{"endpoints":[]}}}',
  '{"contexts":{"a":{"endpoints":["a"],"cafile":"x"}}}',
])("the file %s stops only the commands that need it", async (text) => {
  writeFileSync(file, text);
  expect(await run("get name")).toMatchObject({ code: 1, error: expect.stringContaining(file) });
  expect(await run(`get name --endpoints ${prod}`)).toMatchObject({ code: 0 });
});

test("config --elsewhere checks a file whose machines and files are not here", () => {
  const path = join(home, "member.yaml");
  const check = (more: string) => {
    const files = "secret-file: /none/secret\nbackup-to: s3://backups/prod\nbackup-key-file: /none/key\n";
    writeFileSync(path, `cluster-peers: db1.invalid,db2.invalid,db3.invalid\n${files}${more}`);
    const args = [process.argv[1], "config", "--elsewhere", "--config-file", path];
    return spawnSync(process.execPath, args, { encoding: "utf8", env: { KEELSON_CONTEXT: "prod" } });
  };
  const valid = check("");
  expect([valid.status, valid.stderr]).toEqual([0, ""]);
  expect(valid.stdout).toContain("db1.invalid");
  expect(valid.stdout).not.toContain("# derived");
  const args = ["config", "--elsewhere", "--listen-peer-urls", "https://0.0.0.0:2380"];
  expect(spawnSync(process.execPath, [process.argv[1], ...args], { encoding: "utf8" })).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("CertFile"),
  });
  expect(check("heartbeat-interval: 900\n")).toMatchObject({ status: 1, stderr: expect.stringContaining("election") });
});
