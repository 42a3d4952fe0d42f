/** A member does not found an open cluster on a network address that the operator has not chosen. */

import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { writeStore } from "../backup/disasters.ts";
import { BackupWorld } from "../backup/support.ts";
import { freePorts } from "../harness/free_ports.ts";
import { enableAccess } from "../harness/users.ts";
import { execute } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import { builtExecutable } from "../runner/mod.ts";

const KEELSON = builtExecutable();
let directory: string;
let args: string[];
let peerAddress: string;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "keelson-founding-"));
  const [client, peer] = await freePorts(2);
  peerAddress = `127.0.0.1:${peer}`;
  args = [
    `--listen-client-urls=http://0.0.0.0:${client}`,
    `--advertise-client-urls=http://localhost:${client}`,
    `--listen-peer-urls=http://127.0.0.1:${peer}`,
  ];
});
afterEach(() => rmSync(directory, { recursive: true }));

const asImageDefaults = () => `KEELSON_IMAGE_ARGS=${args.join(" ")}`;

async function serves(...variables: string[]): Promise<void> {
  const member = new Process(join(mkdtempSync(join(directory, "log-")), "member.log"));
  member.launch(["env", ...variables, KEELSON, ...args], { directory });
  await member.logs("now serving peer/client/metrics");
  await member.stop("SIGTERM", 10_000);
}

test("the image's default arguments found no open cluster, and the refusal leaves the directory usable", async () => {
  const { stderr } = await execute("env", [asImageDefaults(), KEELSON, ...args], { directory });
  expect(stderr).toMatch(/whole network full access.*ALLOW_NONE_AUTHENTICATION=yes/);
  await serves(asImageDefaults(), "ETCD_ROOT_PASSWORD=secret");
}, 60_000);

test("an open cluster is founded on request", () => serves(asImageDefaults(), "ALLOW_NONE_AUTHENTICATION=yes"), 60_000);

test("an empty root password founds no cluster, but does not stop an existing one", async () => {
  for (const command of [["config"], []]) {
    const { stderr } = await execute("env", ["ETCD_ROOT_PASSWORD=", KEELSON, ...command, ...args], { directory });
    expect(stderr).toMatch(/ETCD_ROOT_PASSWORD is empty.*ALLOW_NONE_AUTHENTICATION=yes/);
  }
  await serves("ETCD_ROOT_PASSWORD=", "ALLOW_NONE_AUTHENTICATION=yes");
  await serves("ETCD_ROOT_PASSWORD=");
}, 60_000);

test("an address that the operator has given needs no credential", () => serves(), 60_000);

/** Makes the member restore the backup of another cluster. Returns the variable that makes its URLs defaults. */
async function restoreFrom(prepare: (world: BackupWorld) => Promise<unknown>): Promise<string> {
  const world = await BackupWorld.start(1);
  await world.pass(3, 1);
  await prepare(world);
  await world.archive(true);
  await world.server.stop();
  const url = writeStore(world, mkdtempSync(join(directory, "backup-")));
  args.push(`--cluster-peers=${peerAddress}`, `--cluster-address=${peerAddress}`, "--cluster-size=1");
  args.push("--data-dir=data", `--restore-from=${url}`);
  return asImageDefaults();
}

test("another cluster's backup without authentication founds no open cluster either", async () => {
  const defaults = await restoreFrom(() => Promise.resolve());
  const { stderr } = await execute("env", [defaults, KEELSON, ...args], { directory });
  expect(stderr).toMatch(/whole network full access.*ALLOW_NONE_AUTHENTICATION=yes/);
  expect(readdirSync(join(directory, "data"))).toEqual([]);
  await serves(defaults, "ALLOW_NONE_AUTHENTICATION=yes");
}, 60_000);

test("a backup with authentication needs no credential", async () => {
  await serves(await restoreFrom(({ server }) => enableAccess(server, {})));
}, 60_000);
