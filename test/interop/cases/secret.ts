import { writeFileSync } from "node:fs";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Cluster, HASTY, named, SETTLING } from "../cluster/cluster.ts";
import { etcdctlWith, startTraffic } from "../cluster/secret_clients.ts";
import { type Case, type Context, expectMatch } from "../context.ts";

export const secret: Case = {
  name: "secret",
  about: "a cluster from one secret, judged by etcdctl, Go's client, openssl and curl, and its rotation under load",
  async run(context) {
    const cluster = new Cluster(context, named("m1", "m2"), { tls: "secret", flags: [HASTY, "--bcrypt-cost=4"] });
    const first = await cluster.keelson("secret", "new");
    await cluster.setSecrets(first);
    for (const founder of cluster.members) founder.spawn("--tls-san", "etcd.example");
    for (const founder of cluster.members) await founder.ready();
    const founders = cluster.endpoints.join();
    const m3 = cluster.place({ name: "m3" });
    m3.bootstrap = "by flags";
    m3.spawn("--join", founders, "--front-threads=2");
    await m3.ready();
    await until(async () => !(await cluster.asRoot("member", "list")).includes("true"), "m3 is a voter", SETTLING);

    await cluster.asRoot("user", "add", "client:word");
    await cluster.asRoot("user", "grant-role", "client", "root");
    await cluster.issue("client", "client");
    await checkClients(cluster);
    await checkConsole(context, cluster);
    return await rotate(context, cluster, first);
  },
};

async function checkClients(cluster: Cluster): Promise<void> {
  const [ca, certificate, key] = ["ca.crt", "client.crt", "client.key"].map((name) => cluster.path("client", name));
  const [m1, , m3] = cluster.members;
  await executeOrThrow("openssl", ["verify", "-x509_strict", "-purpose", "sslclient", "-CAfile", ca, certificate]);
  await executeOrThrow("openssl", [
    ...["s_client", "-connect", m1.endpoint, "-CAfile", ca, "-verify_hostname", "etcd.example", "-verify_return_error"],
  ], { input: "" });

  expectMatch("a certificate", (await etcdctlWith(cluster, "client", "client", "put", "a", "1")).stdout, /^OK/);
  expectMatch(
    "a password",
    (await etcdctlWith(cluster, "client", undefined, "--user=client:word", "get", "a")).stdout,
    /1/,
  );
  expectMatch(
    "only the CA",
    (await etcdctlWith(cluster, "client", undefined, "get", "a")).stderr,
    /user name is empty/,
  );
  await cluster.issue("stranger", "stranger");
  expectMatch("no user", (await etcdctlWith(cluster, "stranger", "stranger", "get", "a")).stderr, /permission denied/);

  const curl = async (...args: string[]) => {
    const { stdout, stderr } = await execute("curl", ["-sS", "--noproxy", "*", "--cacert", ca, ...args]);
    return stdout + stderr;
  };
  const own = ["--cert", certificate, "--key", key];
  const json = ["-H", "content-type: application/json", "-d", '{"key":"YQ=="}'];
  for (const { url } of [m1, m3]) {
    const login = await curl(`${url}/v3/auth/authenticate`, "-d", '{"name":"client","password":"word"}');
    const token = ["-H", `authorization: ${JSON.parse(login).token}`];
    expectMatch("the gateway", await curl(`${url}/v3/kv/range`, ...token, ...json), /"MQ=="/);
    expectMatch("Connect", await curl(`${url}/etcdserverpb.KV/Range`, ...token, ...json), /"MQ=="/);
    expectMatch("Connect alone", await curl(`${url}/etcdserverpb.KV/Range`, ...json), /user name is empty/);
  }

  for (const shown of [own, []]) {
    expectMatch("the peer port", await curl("--insecure", ...shown, `https://${m1.peerAddress}/members`), /^curl: /);
  }
  await until(
    () => /peer endpoint.*unknown authority.*different secret/.test(m1.lastLog()),
    "the refusal is logged",
    SETTLING,
  );
  expectMatch("status", await cluster.asRoot("status"), /Healthy/);
}

async function checkConsole(context: Context, cluster: Cluster): Promise<void> {
  const command = [
    ...cluster.program,
    "console",
    `--endpoints=${cluster.endpoints}`,
    "--secret-file",
    cluster.secretFile,
  ];
  const served = context.launch("console", command);
  const link = () => /(http:\S+)\/console\/#link=(\S+)\n/.exec(served.log());
  await until(() => link() !== null, "the console prints its link", SETTLING);
  const [, origin, code] = link()!;
  const post = async (path: string, body: object) =>
    (await executeOrThrow("curl", [
      ...["-sS", "--noproxy", "*", "-b", cluster.path("cookies"), "-c", cluster.path("cookies")],
      ...["-H", `origin: ${origin}`, "-H", "content-type: application/json", "-d", JSON.stringify(body)],
      `${origin}/console/api/${path}`,
    ])).stdout;
  await post("session", { name: "", password: code });
  expectMatch("the console", await post("keelson.v1.Inspect/WhoAmI", {}), /"user":"root"/);
  await served.stop("SIGTERM");
}

/** The steps of docs/tls.md, while clients also connect for every request. */
async function rotate(context: Context, cluster: Cluster, first: string): Promise<string> {
  // The last step closes the connections that were opened with the old secret. No handshake may fail.
  const refusals = () =>
    cluster.members.flatMap((member) => member.lastLog().match(/^.*(?:unknown .*authority|bad certificate).*$/gm) ?? [])
      .filter((line) => !line.includes("connection whose certificate is no longer trusted"));
  const earlier = new Set(refusals());
  const traffic = await startTraffic(context, cluster, "client", "--newcomers", "1");
  const second = await cluster.keelson("secret", "new");
  let changeCount = 0;
  const change = async (...secrets: string[]) => {
    await cluster.setSecrets(...secrets);
    changeCount++;
    // Each port of a member logs the reload, and so does each front thread.
    const isLoaded = (log: string, reportCount: number) =>
      log.split("loaded the changed secret file").length > changeCount * reportCount;
    await until(
      () => cluster.members.every((member, i) => isLoaded(member.lastLog(), i < 2 ? 2 : 4)),
      "all have loaded it",
      SETTLING,
    );
  };
  await change(first, second);
  await cluster.issue("client", "client");
  await cluster.issue("client", "old");
  await change(second, first);
  await cluster.issue("client", "client");
  await change(second);
  const verdict = await traffic.judge();
  expectMatch("refusals during the rotation", refusals().filter((line) => !earlier.has(line)).join("\n"), /^$/);

  const oldFile = cluster.path("old-secret");
  writeFileSync(oldFile, first, { mode: 0o600 });
  const [m1, , m3] = cluster.members;
  const flags = ["--endpoints", m1.endpoint, "--secret-file", oldFile, "--command-timeout=300ms"];
  const refused = await cluster.attempt("get", "a", ...flags);
  expectMatch("the old secret", refused.stderr, /^Error: /);
  for (const { url } of [m1, m3]) {
    const { stderr } = await execute("curl", [
      ...["-sS", "--noproxy", "*", "--cacert", cluster.path("old", "ca.crt"), `${url}/version`],
      ...["--cert", cluster.path("old", "client.crt"), "--key", cluster.path("old", "client.key")],
    ]);
    expectMatch("the old certificate", stderr, /^curl: \((?:35|55|56|16)\)/);
  }
  // Its peers have not restarted since they had only the first secret.
  await m1.restart();
  return verdict;
}
