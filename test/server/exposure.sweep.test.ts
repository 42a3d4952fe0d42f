/** A start does not expose data by mistake, whatever the member has done before. */

import { afterEach, beforeEach, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../harness/free_ports.ts";
import { execute, executeOrThrow } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import { builtExecutable } from "../runner/mod.ts";

const KEELSON = builtExecutable();
let directory: string;
let clientUrl: string;
let peerUrl: string;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-exposure-"));
  [clientUrl, peerUrl] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
});
afterEach(() => rmSync(directory, { recursive: true }));

async function serves(command: string[], meanwhile?: () => Promise<unknown>): Promise<void> {
  const member = new Process(join(mkdtempSync(join(directory, "log-")), "member.log"));
  member.launch(["env", ...command], { directory });
  try {
    await member.logs("now serving peer/client/metrics");
    await meanwhile?.();
  } finally {
    await member.stop("SIGTERM", 10_000);
  }
}

const errorOf = async (command: string[]) => (await execute("env", command, { directory })).stderr;

function withFile(text: string, ...args: string[]): string[] {
  const urls = `listen-client-urls: ${clientUrl}\nadvertise-client-urls: ${clientUrl}\nlisten-peer-urls: ${peerUrl}`;
  writeFileSync(join(directory, "keelson.yaml"), `data-dir: data\n${urls}\n${text}\n`);
  return [KEELSON, ...args, "--config-file=keelson.yaml"];
}

const BACKUP = "backup-to: file:///backup\n";
const MISPLACED = "client-transport-security: {secret-file: secret}";

test.each([
  [MISPLACED, [], "set --secret-file"],
  [`${BACKUP}client-transport-security: {backup-key-file: key}`, [], "set --backup-key-file"],
  [`${BACKUP}backup: {key-file: key}`, [], "set --backup-key-file"],
  [`${BACKUP}backup-key: key`, [], "set --backup-key-file"],
  [BACKUP, ["KEELSON_BACKUP_KEY=key"], "set --backup-key-file"],
  [BACKUP, ["ETCD_BACKUP_KEY_PATH=key"], "set --backup-key-file"],
  ["", ["KEELSON_AUTH_USERS=users.yaml"], "set --auth-users-file"],
  ["audit-log: audit.log\naudit-read-prefix: s/", [], "set --audit-read-prefixes"],
  ["security: {client-cert-auth: true}", [], "client-transport-security.client-cert-auth"],
  ["client-transport-security: {allowed-cn: [ann]}", [], "set --trusted-ca-file"],
])("a new member refuses %j with %j", async (text, variables, remedy) => {
  expect(await errorOf([...variables, ...withFile(text, "config")])).toMatch(new RegExp(`failed to verify.*${remedy}`));
  expect(await errorOf([...variables, ...withFile(text)])).toContain(remedy);
  expect(existsSync(join(directory, "data"))).toBe(false);
}, 60_000);

test("the variables of Kubernetes' Services are no mistake, and neither is a key without a backup", async () => {
  const services = ["SECRET", "BACKUP", "BACKUP_KEY", "AUTH_USERS"].flatMap((name) =>
    ["PORT", "SERVICE_HOST", "SERVICE_PORT", "PORT_2379_TCP"].flatMap((suffix) =>
      ["KEELSON", "ETCD"].map((prefix) => `${prefix}_${name}_${suffix}=1`)
    )
  );
  expect(await errorOf([...services, ...withFile(BACKUP, "config")])).not.toContain("failed to verify");
  expect(await errorOf(["KEELSON_BACKUP_KEY=key", ...withFile("", "config")])).not.toContain("failed to verify");
}, 60_000);

test("a member with data refuses a mistake too", async () => {
  await serves(withFile(""));
  expect(await errorOf(withFile(MISPLACED))).toContain("set --secret-file");
}, 120_000);

const OPEN = /no authentication.*whole network full access.*ALLOW_NONE_AUTHENTICATION=yes/;

function argsFor(listenUrl: string): string[] {
  const urls = [`--listen-client-urls=${listenUrl}`, `--advertise-client-urls=${clientUrl}`];
  const peer = [`--initial-advertise-peer-urls=${peerUrl}`, `--initial-cluster=default=${peerUrl}`];
  return ["--data-dir=data", `--listen-peer-urls=${peerUrl}`, ...urls, ...peer];
}

const onLocalhost = () => [KEELSON, ...argsFor(clientUrl)];

/** Starts on a network address that counts as Keelson's choice, because it is among the image's default arguments. */
function onNetwork(): string[] {
  const args = argsFor(clientUrl.replace("127.0.0.1", "0.0.0.0"));
  return [`KEELSON_IMAGE_ARGS=${args.join(" ")}`, KEELSON, ...args];
}

const keelson = (...args: string[]) => executeOrThrow(KEELSON, args, { directory });
const call = (...args: string[]) => keelson(...args, `--endpoints=${clientUrl}`);

test("open data is served on the network only while that is requested, as `config` says", async () => {
  await serves(["ALLOW_NONE_AUTHENTICATION=yes", ...onNetwork()], () => call("put", "a", "b"));
  expect(await errorOf(onNetwork())).toMatch(OPEN);
  const [defaults] = onNetwork();
  const config = [defaults, KEELSON, "config"];
  expect(await errorOf(config)).toMatch(OPEN);
  expect(await errorOf(["ALLOW_NONE_AUTHENTICATION=yes", ...config])).not.toMatch(OPEN);
  await serves(onLocalhost());
}, 120_000);

test("open data gets authentication with the root password", async () => {
  await serves(onLocalhost(), () => call("put", "a", "b"));
  await serves(["ETCD_ROOT_PASSWORD=secret", ...onNetwork()], async () => {
    await expect(call("user", "add", "root:mine")).rejects.toThrow("user name is empty");
    for (const command of ["user add root:secret", "user grant-role root root", "auth enable", "get a"]) {
      await call(...command.split(" "), "--user=root:secret");
    }
  });
}, 120_000);

test("a restored snapshot of a localhost member is refused too, until it has a credential", async () => {
  await serves(onLocalhost(), () => call("snapshot", "save", "saved.db"));
  rmSync(join(directory, "data"), { recursive: true });
  await keelson("snapshot", "restore", "saved.db", "--data-dir=data");
  expect(await errorOf(onNetwork())).toMatch(OPEN);
  await serves(["ETCD_ROOT_PASSWORD=secret", ...onNetwork()]);
}, 120_000);

test("data with authentication needs no credential", async () => {
  await serves(["ETCD_ROOT_PASSWORD=secret", ...onLocalhost()]);
  await serves(onNetwork());
}, 120_000);
