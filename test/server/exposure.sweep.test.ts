/** A start does not expose data by mistake, and a member that already runs with the mistake keeps starting. */

import { afterEach, beforeEach, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../harness/free_ports.ts";
import { execute } from "../processes/execute.ts";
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

/** Makes the data directory look as 0.10.0 leaves it. */
const dropRecord = () => rmSync(join(directory, "data/member/exposure"));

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

test("a member refuses a new mistake, but keeps starting with one from before its upgrade", async () => {
  await serves(withFile(""));
  expect(await errorOf(withFile(MISPLACED))).toContain("set --secret-file");
  dropRecord();
  await serves(withFile(MISPLACED));
  await serves(withFile(MISPLACED));
  expect(await errorOf(withFile(`${MISPLACED}\nauth: {users-file: users.yaml}`))).toContain("set --auth-users-file");
}, 120_000);
