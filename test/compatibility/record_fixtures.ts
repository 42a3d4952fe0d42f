/**
 * Writes the fixtures of a release with that release's executable:
 *
 *   bun test/compatibility/record_fixtures.ts COMMIT EXECUTABLE [--without-archive] [--without-auth]
 *
 * record_managed.ts and record_provisioned.ts write its other fixtures.
 */
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { freePorts } from "../harness/free_ports.ts";
import { until } from "../harness/until.ts";
import { Server } from "../interop/process.ts";
import { programPath } from "../interop/tools.ts";
import { execute, executeOrThrow } from "../processes/execute.ts";
import { Process } from "../processes/process.ts";
import {
  FIXTURE_ADVERTISED_PORT,
  jwtFlags,
  type Jwts,
  type Logins,
  LOGINS_FLAGS,
  packFixture,
  RETENTION_RAN_MS,
  RETENTIONS,
  revisionOf,
} from "./fixtures.ts";

const { values: flags, positionals: [commit, executable] } = parseArgs({
  options: { "without-archive": { type: "boolean" }, "without-auth": { type: "boolean" } },
  allowPositionals: true,
});
if (executable === undefined) throw new Error("usage: record_fixtures.ts COMMIT EXECUTABLE");
const hasAuth = !flags["without-auth"];
const login = hasAuth ? ["--user", "root:root"] : [];

await record("data", recordData);
if (!flags["without-archive"]) await record("archive", recordArchives);
if (hasAuth) await record("logins", recordLogins, () => LOGINS_FLAGS);
if (hasAuth) await record("jwt", recordJwts, prepareJwts);

async function record(
  kind: string,
  fill: (server: Server, output: string) => Promise<void>,
  ownFlags: (output: string) => readonly string[] = () => [],
): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "keelson-fixture-"));
  const output = join(directory, "output");
  mkdirSync(output);
  const [clientPort, peerPort] = await freePorts(2);
  const server = new Server({
    kind: "subject",
    command: executable,
    directory,
    clientPort,
    peerPort,
    advertisedPort: FIXTURE_ADVERTISED_PORT,
    flags: ["--snapshot-count", "150", ...hasAuth ? ["--bcrypt-cost", "4"] : [], ...ownFlags(output)],
  });
  try {
    await server.start();
    await fill(server, output);
    await packFixture(`${kind}-${commit}`, output);
  } finally {
    await server.stop("SIGKILL");
    rmSync(directory, { recursive: true });
  }
}

/** Each directory has a checkpoint; the killed one also has entries that are only in its WAL. */
async function recordData(server: Server, output: string): Promise<void> {
  await populate(server, 1);
  await server.restart();
  writeFileSync(join(output, "killed.txt"), await populate(server, 2));
  await server.stop("SIGKILL");
  await copyData(server, join(output, "killed"));
  await server.start();
  writeFileSync(join(output, "stopped.txt"), await populate(server, 3));
  const save = ["snapshot", "save", join(output, "snapshot.db"), "--endpoints", server.endpoint, ...login];
  await executeOrThrow(programPath("etcdctl"), save);
  await server.stop();
  await copyData(server, join(output, "stopped"));
}

async function recordLogins(server: Server, output: string): Promise<void> {
  const logOut = (token: string) => post(server, "keelson.v1.Auth/Logout", {}, token);
  const path = join(server.dataDirectory, "member", "tokens");
  await enableAuth(server);
  const saved = await logIn(server, "root");
  const revoked = await logIn(server, "ann");
  const savedLogout = await logIn(server, "root");
  const loggedLogout = await logIn(server, "root");
  await server.restart();
  writeFileSync(join(output, "outdated.tokens"), readFileSync(path));
  await logOut(savedLogout);
  await server.restart();
  const file = readFileSync(path);
  const logins: Logins = { saved, logged: await logIn(server, "root"), revoked, savedLogout, loggedLogout };
  await logOut(loggedLogout);
  await post(server, "v3/auth/user/changepw", { name: "ann", password: "another" }, saved);
  await server.stop("SIGKILL");
  // SIGKILL keeps unsynced appends to the file. Writing its earlier content back simulates a power loss.
  writeFileSync(path, file);
  await copyData(server, join(output, "data"));
  writeFileSync(join(output, "tokens.json"), JSON.stringify(logins));
}

async function recordJwts(server: Server, output: string): Promise<void> {
  const issue = async (): Promise<string> => {
    await enableAuth(server);
    const token = await logIn(server, "root");
    await server.stop();
    return token;
  };
  const foreign = await issue();
  rmSync(server.dataDirectory, { recursive: true });
  await server.start();
  const jwts: Jwts = { own: await issue(), foreign };
  await copyData(server, join(output, "data"));
  writeFileSync(join(output, "tokens.json"), JSON.stringify(jwts));
}

/** Writes the signing key, and returns the flags that name it. */
function prepareJwts(output: string): string[] {
  writeFileSync(join(output, "key"), "0123456789abcdef".repeat(4));
  return jwtFlags(output);
}

async function enableAuth(server: Server): Promise<void> {
  for (const name of ["root", "ann"]) {
    await post(server, "v3/auth/user/add", { name, password: name });
    await post(server, "v3/auth/user/grant", { user: name, role: "root" });
  }
  await post(server, "v3/auth/enable", {});
}

async function logIn(server: Server, name: string): Promise<string> {
  return (await post(server, "v3/auth/authenticate", { name, password: name }) as { token: string }).token;
}

async function post(server: Server, path: string, request: object, token = ""): Promise<unknown> {
  const headers = { authorization: token, "content-type": "application/json" };
  const response = await fetch(`${server.url}/${path}`, { method: "POST", headers, body: JSON.stringify(request) });
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  return await response.json();
}

/** Most of a WAL segment is preallocated zeros, which become a hole. */
async function copyData(server: Server, target: string): Promise<void> {
  await executeOrThrow("cp", ["--archive", "--sparse=always", server.dataDirectory, target]);
}

async function recordArchives(server: Server, output: string): Promise<void> {
  const key = join(output, "key");
  writeFileSync(key, `${"0123456789abcdef".repeat(4)}\n`);
  const archives = Object.entries({ plain: [], encrypted: ["--backup-key-file", key] });
  const urlOf = (name: string) => `file://${join(output, name)}`;
  const stored = async (state: string) => {
    for (const [name, keyFlags] of archives) await waitForRevision(urlOf(name), keyFlags, revisionOf(state));
    return state;
  };
  const first = await populate(server, 1);
  const archivers: Process[] = [];
  try {
    // They start in turn, because each records its backup in the same file of the data directory.
    for (const [name, keyFlags] of archives) {
      mkdirSync(join(output, name));
      const work = join(output, "..", name);
      archivers.push(new Process(`${work}.log`).launch([
        ...[executable, "backup", "run", "--to", urlOf(name), "--data-dir", server.dataDirectory, "--work-dir", work],
        ...["--backup-interval", "1s", "--endpoints", server.endpoint, ...login, ...keyFlags],
      ]));
      await waitForRevision(urlOf(name), keyFlags, revisionOf(first));
    }
    writeFileSync(join(output, "earlier.txt"), await stored(await populate(server, 2)));
    writeFileSync(join(output, "latest.txt"), await stored(await populate(server, 3)));
  } finally {
    await Promise.all(archivers.map((archiver) => archiver.stop("SIGTERM")));
  }
  for (const [name, keyFlags] of archives) {
    await executeOrThrow(executable, ["backup", "verify", "--from", urlOf(name), ...keyFlags]);
  }
  await recordRetention(server, output);
}

async function recordRetention(server: Server, output: string): Promise<void> {
  const [store, work] = ["store", "work"].map((name) => join(output, "..", name));
  const path = join(work, "retention");
  const ranMs = () => existsSync(path) ? Number(readFileSync(path, "utf8").split(" ")[1]) : -1;
  for (const folder of [store, join(output, "work")]) mkdirSync(folder);
  for (const [retention, goalMs] of [[RETENTIONS[0], 0], [RETENTIONS[1], RETENTION_RAN_MS]] as const) {
    const archiver = new Process(`${work}.log`).launch([
      ...[executable, "backup", "run", "--to", store, "--data-dir", server.dataDirectory, "--work-dir", work],
      ...["--backup-retention", retention, "--endpoints", server.endpoint, ...login],
    ]);
    await archiver.reaches(() => ranMs() >= goalMs, "saves its retention").finally(() => archiver.stop("SIGTERM"));
  }
  copyFileSync(path, join(output, "work", "retention"));
}

/** Resolves once the archive can restore the revision. */
async function waitForRevision(url: string, keyFlags: readonly string[], revision: number): Promise<void> {
  const restore = ["backup", "restore", "--from", url, "--to-revision", String(revision), "--dry-run", ...keyFlags];
  await until(async () => (await execute(executable, restore)).code === 0, `revision ${revision} in ${url}`);
}

/** Random writes, compactions, leases and users, and a last put. Returns the state. */
async function populate(server: Server, seed: number): Promise<string> {
  const state = programPath("state");
  const endpoint = ["--endpoint", server.endpoint];
  const auth = hasAuth ? ["--auth"] : [];
  await executeOrThrow(state, ["populate", ...endpoint, "--seed", String(seed), "--ops", "200", ...auth]);
  await executeOrThrow(programPath("etcdctl"), [
    "put",
    "round",
    String(seed),
    "--endpoints",
    server.endpoint,
    ...login,
  ]);
  return (await executeOrThrow(state, ["record", ...endpoint, ...hasAuth ? [] : ["--without-auth"]])).stdout;
}
