import { readFileSync, writeFileSync } from "node:fs";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Process } from "../../processes/process.ts";
import { SETTLING } from "../cluster/cluster.ts";
import { expectMatch, SecretCluster } from "../cluster/secret_cluster.ts";
import type { Case, Context } from "../context.ts";

export const secret: Case = {
  name: "secret",
  about: "a cluster from one secret, judged by etcdctl, Go's client, openssl and curl, and its rotation under load",
  async run(context) {
    const cluster = new SecretCluster(context);
    const [m1, m2, m3] = cluster.seats;
    const flags = ["--secret-file", cluster.secretFile, "--strict-reconfig-check=false", "--bcrypt-cost=4"];
    const first = await cluster.keelson("secret", "new");
    await cluster.setSecrets(first);
    await cluster.found([m1, m2], "https", [...flags, "--tls-san", "etcd.example"]);
    await cluster.launch(m3, ["https"], [...flags, "--join", `${m1.client},${m2.client}`, "--front-threads=2"]);
    await cluster.ready(m3);
    await until(async () => !(await cluster.asRoot("member", "list")).includes("true"), "m3 is a voter", SETTLING);

    await cluster.asRoot("user", "add", "client:word");
    await cluster.asRoot("user", "grant-role", "client", "root");
    await cluster.issue("client", "client");
    await checkClients(cluster);
    await checkConsole(context, cluster);
    return await rotate(cluster, first);
  },
};

async function checkClients(cluster: SecretCluster): Promise<void> {
  const [ca, certificate, key] = ["ca.crt", "client.crt", "client.key"].map((name) => cluster.path("client", name));
  const [m1, , m3] = cluster.seats;
  await executeOrThrow("openssl", ["verify", "-x509_strict", "-purpose", "sslclient", "-CAfile", ca, certificate]);
  await executeOrThrow("openssl", [
    ...["s_client", "-connect", m1.client, "-CAfile", ca, "-verify_hostname", "etcd.example", "-verify_return_error"],
  ], { input: "" });

  expectMatch("a certificate", (await cluster.etcdctl("client", "client", "put", "a", "1")).stdout, /^OK/);
  expectMatch("a password", (await cluster.etcdctl("client", undefined, "--user=client:word", "get", "a")).stdout, /1/);
  expectMatch("only the CA", (await cluster.etcdctl("client", undefined, "get", "a")).stderr, /user name is empty/);
  await cluster.issue("stranger", "stranger");
  expectMatch("no user", (await cluster.etcdctl("stranger", "stranger", "get", "a")).stderr, /permission denied/);

  const curl = async (...args: string[]) => {
    const { stdout, stderr } = await execute("curl", ["-sS", "--noproxy", "*", "--cacert", ca, ...args]);
    return stdout + stderr;
  };
  const own = ["--cert", certificate, "--key", key];
  const json = ["-H", "content-type: application/json", "-d", '{"key":"YQ=="}'];
  for (const { client } of [m1, m3]) {
    const login = await curl(`https://${client}/v3/auth/authenticate`, "-d", '{"name":"client","password":"word"}');
    const token = ["-H", `authorization: ${JSON.parse(login).token}`];
    expectMatch("the gateway", await curl(`https://${client}/v3/kv/range`, ...token, ...json), /"MQ=="/);
    expectMatch("Connect", await curl(`https://${client}/etcdserverpb.KV/Range`, ...token, ...json), /"MQ=="/);
    expectMatch("Connect alone", await curl(`https://${client}/etcdserverpb.KV/Range`, ...json), /user name is empty/);
  }

  for (const shown of [own, []]) {
    expectMatch("the peer port", await curl("--insecure", ...shown, `https://${m1.peer}/members`), /^curl: /);
  }
  await until(
    () => /peer endpoint.*unknown authority.*different secret/.test(cluster.log(m1)),
    "the refusal is logged",
    SETTLING,
  );
  expectMatch("status", await cluster.asRoot("status"), /Healthy/);
}

async function checkConsole(context: Context, cluster: SecretCluster): Promise<void> {
  const command = cluster.command("console", "--endpoints", cluster.endpoints, "--secret-file", cluster.secretFile);
  const served = context.adopt(new Process(cluster.path("console.log")).launch(command));
  const link = () => /(http:\S+)\/console\/#link=(\S+)\n/.exec(readFileSync(cluster.path("console.log"), "utf8"));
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
async function rotate(cluster: SecretCluster, first: string): Promise<string> {
  const refusals = () =>
    cluster.seats.flatMap((seat) => cluster.log(seat).match(/^.*(?:unknown .*authority|bad certificate).*$/gm) ?? []);
  const earlier = new Set(refusals());
  const traffic = await cluster.traffic("client", "--newcomers", "1");
  const second = await cluster.keelson("secret", "new");
  let changeCount = 0;
  const change = async (...secrets: string[]) => {
    await cluster.setSecrets(...secrets);
    changeCount++;
    // Each port of a member reports it, and each front thread.
    const isLoaded = (log: string, reportCount: number) =>
      log.split("loaded the changed secret file").length > changeCount * reportCount;
    await until(
      () => cluster.seats.every((seat, i) => isLoaded(cluster.log(seat), i < 2 ? 2 : 4)),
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
  const [m1, , m3] = cluster.seats;
  const refused = await cluster.attempt(
    "get",
    "a",
    "--endpoints",
    m1.client,
    "--secret-file",
    oldFile,
    "--command-timeout=300ms",
  );
  expectMatch("the old secret", refused.stderr, /^Error: /);
  for (const { client } of [m1, m3]) {
    const { stderr } = await execute("curl", [
      ...["-sS", "--noproxy", "*", "--cacert", cluster.path("old", "ca.crt"), `https://${client}/version`],
      ...["--cert", cluster.path("old", "client.crt"), "--key", cluster.path("old", "client.key")],
    ]);
    expectMatch("the old certificate", stderr, /^curl: \((?:35|55|56|16)\)/);
  }
  // Its peers have not restarted since they had only the first secret.
  await cluster.launch(m1, ["https"], ["--secret-file", cluster.secretFile]);
  await cluster.ready(m1);
  return verdict;
}
