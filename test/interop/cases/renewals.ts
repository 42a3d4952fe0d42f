import { mkdirSync, writeFileSync } from "node:fs";
import { connect } from "../../../src/client/mod.ts";
import { Authority } from "../../harness/certificates.ts";
import { until } from "../../harness/until.ts";
import type { Process } from "../../processes/process.ts";
import { clientTlsFlags, serverTlsFlags, writeIdentity } from "../cluster/certificates.ts";
import { Cluster, SETTLING } from "../cluster/cluster.ts";
import { type Case, type Context, expectEqual } from "../context.ts";

const YEAR_MS = 365 * 86_400_000;
/** The first certificates last long enough for all commands to connect. */
const LIFETIME_MS = 30_000;

export const renewals: Case[] = [0, 2].map((frontCount) => ({
  name: frontCount === 0 ? "renewals" : "renewals_fronts",
  about: "each long-running command outlives its certificate and its CA, and the member warns until the renewal",
  run: (context) => renew(context, frontCount),
}));

/** Writes the files of the member and the clients. The gRPC proxy's certificate must have no common name. */
async function issue(directory: string, authority: Authority, validUntil: Date): Promise<void> {
  const options = { names: ["127.0.0.1"], validFrom: new Date(Date.now() - YEAR_MS), validUntil };
  for (const [file, name] of [["server", "server"], ["client", "billing"], ["proxy", ""]]) {
    writeIdentity(directory, file, await authority.issue(name, options));
  }
  writeFileSync(`${directory}/ca.crt`, authority.certificate);
}

/** Returns a client that calls as a page of `keelson console` does. */
async function signIn(served: Process) {
  await served.logs("#link=");
  const [, origin, password] = /(http:\S+)\/console\/#link=(\S+)/.exec(served.log())!;
  const session = await fetch(`${origin}/console/api/session`, {
    method: "POST",
    headers: { origin, "content-type": "application/json" },
    body: JSON.stringify({ name: "", password }),
  });
  const headers = [["origin", origin], ["cookie", session.headers.get("set-cookie")!.split(";")[0]]];
  return connect(`${origin}/console/api`, {
    fetch: (url, init) => fetch(url, { ...init, headers: [...init.headers as [], ...headers] as [] }),
  });
}

async function renew(context: Context, frontCount: number): Promise<string> {
  const { directory } = context;
  const endMs = Date.now() + LIFETIME_MS;
  await issue(directory, await Authority.create("old"), new Date(endMs));
  const flags = [
    ...serverTlsFlags(directory),
    ...serverTlsFlags(directory, "peer-"),
    "--front-threads",
    `${frontCount}`,
  ];
  const cluster = await Cluster.start(context, [{}], { tls: "by flags", flags });
  const [member] = cluster.members;
  const backups = `file://${cluster.path("backups")}`;
  const plain = async (...args: string[]) => (await context.keelson([...args, "--endpoints", member.endpoint])).stdout;
  const secure = ["--endpoints", member.secureUrl, ...clientTlsFlags(directory)];
  const launch = (...args: string[]) => context.launch(args[0], [...context.subject, ...args]);
  const proxy = `127.0.0.1:${context.takePort()}`;
  mkdirSync(cluster.path("backups"));
  const [, lease] = (await plain("lease", "grant", "10")).split(" ");

  const commands = [
    launch("watch", "from/key", ...secure),
    launch("console", ...secure),
    launch("lease", "keep-alive", lease, ...secure),
    launch("elect", "office", "me", ...secure),
    launch("lock", "lock", "--ttl", "10", ...secure),
    launch(
      ...["backup", "run", "--to", backups, "--data-dir", member.dataDirectory, "--backup-interval", "1s", ...secure],
    ),
    launch(
      ...["make-mirror", member.secureUrl, "--prefix", "from/", "--dest-prefix", "to/", ...secure],
      ...clientTlsFlags(directory).map((word) => word.replace(/^--/, "--dest-")),
    ),
    launch(
      ...["grpc-proxy", "start", "--listen-addr", proxy, "--data-dir", cluster.path("proxy")],
      ...secure.map((word) => word.replace(/client\.(crt|key)$/, "proxy.$1")),
    ),
  ];
  const [watch, served] = commands;
  using page = await signIn(served);
  const expectServed = async (value: string) => {
    // The backup may begin a moment after this, so the time to restore advances with the clock.
    const startMs = Date.now();
    const time = () => `@${Math.ceil(Math.max(startMs, Date.now() - 8000) / 1000)}`;
    const checks = {
      "the watch": async () => (await plain("put", "from/key", value), watch.log().includes(value)),
      "the mirror": async () => (await plain("get", "to/key")).includes(value),
      "the gRPC proxy": async () => (await context.keelson(["get", "to/key", "--endpoints", proxy])).stdout !== "",
      "the backup": async () =>
        !!await context.keelson(["backup", "restore", "--from", backups, "--to-time", time(), "--dry-run"]),
      "the console": async () => (await page.get("to/key"))?.text() === value,
    };
    for (const [name, check] of Object.entries(checks)) await until(check, `${name} has ${value}`, SETTLING);
  };
  const warnings = async () => (await context.attempt(["status", "--endpoints", member.endpoint])).stdout;

  await expectServed("before");
  await until(async () => /certificate expires soon.*billing/.test(await warnings()), "the warning", SETTLING);
  await issue(directory, await Authority.create("new"), new Date(Date.now() + YEAR_MS));
  await until(() => Date.now() > endMs + 1000, "the expiry", SETTLING);
  await member.restart();
  await expectServed("after");
  expectEqual("the warning about clients", "false", `${(await warnings()).includes("has a client")}`);

  // Leases outlast a restart by their TTL, so only their renewal after that shows that their holders have returned.
  const sinceMs = Date.now();
  await until(() => Date.now() > sinceMs + 12_000, "the leases' TTL", SETTLING);
  expectEqual("the leases", "found 3 leases", (await plain("lease", "list")).split("\n")[0]);
  const [{ lease: elected }] = JSON.parse(
    (await plain("get", "office/", "--prefix", "-w", "json")).replace(/"lease":(\d+)/, '"lease":"$1"'),
  ).kvs;
  const remaining = async () =>
    JSON.parse(await plain("lease", "timetolive", BigInt(elected).toString(16), "-w", "json")).ttl;
  await until(async () => await remaining() >= 57, "the candidate renews its lease of 60 s", SETTLING);
  expectEqual("the commands that have exited", "", commands.filter((one) => !one.isRunning).join());
  return `${commands.length} commands`;
}
