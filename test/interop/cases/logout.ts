/** Tests how real members store and revoke tokens, and how etcd and the last release handle those tokens. */
import { hash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { zstdDecompressSync } from "node:zlib";
import { connect } from "../../../src/client/grpc/mod.ts";
import { until } from "../../harness/until.ts";
import { gateway } from "../../processes/gateway.ts";
import { Cluster, THREE } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import { type Case, type Context, expectEqual } from "../context.ts";

const LOGOUT = "keelson.v1.Auth/Logout";
const RANGE = "etcdserverpb.KV/Range";
const READ = { key: btoa("app/a"), serializable: true };
const ZSTD_MAGIC = Buffer.from("28b52ffd", "hex");

export const logout: Case = {
  name: "logout",
  about: "no file, backup, snapshot or log has a token, no stored hash is one, and a logout ends it on every protocol",
  async run(context) {
    const store = join(context.directory, "store");
    const audit = (name?: string) => join(context.directory, `${name}.audit`);
    mkdirSync(store);
    const cluster = await Cluster.start(
      context,
      THREE.map(({ name }) => ({ name, flags: ["--audit-log", audit(name)] })),
      {
        tls: "secret",
        users: { "ann:hers": ["read --prefix app/"] },
        flags: ["--backup-to", `file://${store}`, "--backup-interval=1s", "--log-level=debug", "--bcrypt-cost=4"],
      },
    );
    const ca = await cluster.keelson("cert", "ca", "--secret-file", cluster.secretFile);
    const [first] = cluster.members;
    const post = (member: Member, path: string, token: string, body: string, type = "application/json") =>
      fetch(`${member.url}/${path}`, { method: "POST", headers: { "content-type": type, token }, body, tls: { ca } });
    const statusesOf = async (token: string) =>
      (await Promise.all(cluster.members.map((member) => post(member, RANGE, token, JSON.stringify(READ)))))
        .map(({ status }) => status).join();
    const logIn = async () => {
      const response = await post(first, "v3/auth/authenticate", "", '{"name":"ann","password":"hers"}');
      return (await response.json() as { token: string }).token;
    };

    await until(() => textOf(store).includes("authRevision"), "a base of the backup");
    const tokens = [await logIn(), await logIn(), await logIn(), await logIn()];
    const secrets = tokens.map((token) => token.split(".")[0]);
    const digests = secrets.map((secret) => digestOf(secret).slice(0, 16));
    for (const token of tokens) expectEqual("reads with a new token", "200,200,200", await statusesOf(token));
    // Finding the digests shows that the search can read the entries.
    await until(() => textOf(store).includes(digests.at(-1)!), "the logins in the backup");
    await cluster.keelson(
      "snapshot",
      "save",
      cluster.path("snapshot.db"),
      "--endpoints",
      first.endpoint,
      "--secret-file",
      cluster.secretFile,
    );
    const stored = textOf(context.directory);
    expectEqual("the tokens in all files", "", secrets.filter((secret) => stored.includes(secret)).join());
    for (const [i, token] of tokens.entries()) {
      for (const shown of [digests[i], digestOf(token)].flatMap((text) => [text, `${text}.${token.split(".")[1]}`])) {
        expectEqual(`reads with the hash ${shown}`, "401,401,401", await statusesOf(shown));
      }
    }

    const ways = [
      () => connect(first.url, { token: tokens[0], tls: { ca } }).logout(),
      () => post(first, LOGOUT, tokens[1], "{}"),
      () =>
        post(first, LOGOUT, tokens[2], "\0\0\0\0\0", "application/grpc-web+proto").then((response) => response.text()),
    ];
    for (const [i, logOut] of ways.entries()) {
      await logOut();
      expectEqual("reads after a logout", "401,401,401", await statusesOf(tokens[i]));
    }
    const countAudited = () =>
      readFileSync(audit(first.name), "utf8").split("\n").filter((line) =>
        line.includes(LOGOUT) && line.includes('"user":"ann"')
      ).length;
    await until(() => countAudited() === ways.length, "the logouts in the audit log");
    await cluster.stop("SIGKILL");
    await Promise.all(cluster.members.map((member) => member.start()));
    for (const token of tokens.slice(0, 3)) expectEqual("reads after a crash", "401,401,401", await statusesOf(token));
    expectEqual("reads with the other token", "200,200,200", await statusesOf(tokens[3]));
  },
};

export const logoutBesideEtcd: Case = {
  name: "logout_mixed",
  about: "beside etcd tokens work and logouts fail; after the upgrade they succeed, and etcd takes a member back",
  run: upgradeAndReturn,
};

async function upgradeAndReturn(context: Context): Promise<void> {
  const cluster = await Cluster.start(context, ["subject", "subject", "etcd"]);
  const [own, , older] = cluster.members;
  for (const words of ["user add root:word", "user grant-role root root", "auth enable"]) {
    await cluster.etcdctl(...words.split(" "));
  }
  const logIn = async () =>
    (await gateway<{ token: string }>(own.url, "auth/authenticate", { name: "root", password: "word" })).token;
  const logOut = async (token: string) => {
    const headers = { "content-type": "application/json", token };
    return (await (await fetch(`${own.url}/${LOGOUT}`, { method: "POST", headers, body: "{}" })).json() as {
      code?: string;
    }).code ?? "ok";
  };
  const isValidAt = (member: Member, token: string) =>
    gateway(member.url, "kv/range", { key: READ.key }, token).then(() => true, () => false);

  const token = await logIn();
  expectEqual("a logout beside etcd", "failed_precondition", await logOut(token));
  await until(() => isValidAt(older, token), "the token at etcd");

  await older.stop();
  older.kind = "subject";
  await older.start();
  await until(async () => await logOut(token) === "ok", "a logout after the upgrade");
  const hashed = await logIn();
  expectEqual("the logout of a new token", "ok", await logOut(hashed));

  await older.stop();
  older.kind = "etcd";
  await older.start();
  cluster.token = await logIn();
  await gateway(own.url, "kv/put", { key: READ.key }, cluster.token);
  await until(() => isValidAt(older, cluster.token!), "a new token at etcd");
  const hashes = await Promise.all(cluster.members.map(async (member) => {
    await isValidAt(member, cluster.token!);
    // etcd ignores the logout of a token that it knows. It must not pass that token on.
    for (const ended of member === older ? [hashed] : [hashed, token]) {
      expectEqual(`an ended token at ${member}`, "false", String(await isValidAt(member, ended)));
    }
    return (await gateway<{ hash: number }>(member.url, "maintenance/hashkv", {}, cluster.token)).hash;
  }));
  expectEqual("the number of different hashes", "1", String(new Set(hashes).size));
  await cluster.stop();
}

function digestOf(text: string): string {
  return hash("sha256", text, "buffer").subarray(0, 15).toString("base64");
}

/** All files below a directory, with the zstd frames of the backup decompressed. A WAL segment's unused end is left out. */
function textOf(directory: string): string {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.filter(({ name }) => !name.endsWith(".tmp")).map(({ parentPath, name }) => {
    const bytes = readOrEmpty(join(parentPath, name)).subarray(0, 4 << 20);
    const frame = bytes.indexOf(ZSTD_MAGIC);
    return (frame >= 0 && parentPath.includes("/store") ? zstdDecompressSync(bytes.subarray(frame)) : bytes).toString(
      "latin1",
    );
  }).join("\n");
}

/** A running member may have removed the file since it was listed. */
function readOrEmpty(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    return Buffer.alloc(0);
  }
}
