import { equal, match, notEqual, ok } from "node:assert";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { type Client, connect as connectOverHttp } from "../../../src/client/mod.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { KV } from "../../../src/client/messages/mod.ts";
import { PROVIDER_LEEWAY_MS } from "../../../src/io/tokens.ts";
import { ISSUER, type IssuerKey, issueToken, keySetOf, newIssuerKey } from "../../harness/issuer.ts";
import { expectFailure } from "../../harness/known_faults.ts";
import { delay, until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { serverTlsFlags, writeCertificates } from "../cluster/certificates.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Case, Context } from "../context.ts";
import { goProgram, programPath } from "../tools.ts";

/** Members accept a token for this long, and the run lasts four times as long. */
const LIFE_MS = 8000;
const RUN_MS = 4 * LIFE_MS;

export const identityStreams: Case = {
  name: "identity_streams",
  about: "watches, leases, locks and elections through renewed OIDC tokens, new signing keys and a provider's outage",
  needs: [goProgram("renewing")],
  isTimed: true,
  run: renew,
};

export const identityStreamsCompacted: Case = {
  ...identityStreams,
  name: "identity_streams_compacted",
  about: "a compaction cancels a Go client's watches just while they resume with a renewed token",
  async run(context) {
    const { runGo, routes } = await startSite(context);
    // The client compacts only if its watches resume. `identity_streams` is the ceiling: no other compaction cancels them.
    return await expectFailure(
      "Watches that resume with a new token",
      /renewing .*required revision has been compacted/s,
      () => runGo(routes.direct, "app/go/", 2 * LIFE_MS, "root:root"),
    );
  },
};

export const identityStreamsWithdrawn: Case = {
  ...identityStreams,
  name: "identity_streams_withdrawn",
  about: "a key is withdrawn while its tokens are in use: Go's client resumes its watches with the next token",
  async run(context) {
    const { runGo, routes, provider, root } = await startSite(context);
    const runs = Object.entries(routes).map(([name, url]) => runGo(url, `app/${name}/`, RUN_MS));
    await Promise.all([provider.keepReplacingKey(), compactOften(root).then(() => root.close()), ...runs]);
    return Object.keys(routes).join(", ");
  },
};

/** Starts a provider, three members that trust it, and a gRPC proxy. */
async function startSite(context: Context) {
  const file = (name: string) => `${context.directory}/${name}`;
  await writeCertificates(context.directory);
  const ca = readFileSync(file("ca.crt"), "utf8");
  const provider = await startProvider(context, file);
  const tlsFlags = ["--cert-file", file("server.crt"), "--key-file", file("server.key")];
  const cluster = await Cluster.start(context, [{}, { flags: ["--front-threads", "1"] }, {}], {
    tls: "by flags",
    defaults: { wrapper: ["env", "ETCD_ROOT_PASSWORD=root"] },
    flags: [
      ...[...tlsFlags, ...serverTlsFlags(context.directory, "peer-"), "--max-client-calls", "1000"],
      ...["--auth-oidc-issuer", ISSUER, "--auth-oidc-audience", "keelson", "--auth-oidc-groups-claim", "groups"],
      ...["--auth-oidc-jwks", provider.url, "--auth-oidc-ca-file", file("ca.crt")],
    ],
  });
  for (const line of SETUP) await cluster.etcdctl(...line.split(" "), "--user=root:root");
  const [direct, fronted, proxied] = cluster.members.map(({ secureUrl }) => secureUrl);
  const port = context.takePort();
  await context.launch("proxy", [
    ...[...context.subject, "grpc-proxy", "start", "--listen-addr", `127.0.0.1:${port}`, ...tlsFlags],
    ...["--endpoints", proxied, "--cacert", file("ca.crt")],
  ]).listensAt(port);
  const routes = { direct, fronted, proxy: `https://127.0.0.1:${port}` };
  const root = connect(direct, { user: "root", password: "root", tls: { ca } });
  const runGo = (url: string, prefix: string, ms: number, ...compactor: string[]) =>
    executeOrThrow(programPath("renewing"), [url, file("ca.crt"), file("token"), prefix, `${ms}ms`, ...compactor]);
  return { file, ca, provider, routes, root, runGo };
}

async function renew(context: Context): Promise<string> {
  const { file, ca, provider, routes, root, runGo } = await startSite(context);
  const token = () => readFileSync(file("token"), "utf8");
  const overTls = (url: string | URL, init?: RequestInit) => fetch(url, { ...init, tls: { ca } });
  const runs = Object.entries(routes).flatMap(([name, url]) => [
    runGo(url, `app/go-${name}/`, RUN_MS),
    useClient(connect(url, { token, tls: { ca } }), `app/grpc-${name}/`),
    name === "proxy" ? undefined : useClient(connectOverHttp(url, { token, fetch: overTls }), `app/http-${name}/`),
    useCommands(context, connect(url, { token, tls: { ca } }), `app/cli-${name}/`, [
      ...["--endpoints", url, "--cacert", file("ca.crt"), "--auth-jwt-token", provider.longerToken],
    ]),
  ]);
  await Promise.all([provider.rotateAndFail(), compactOften(root).then(() => root.close()), ...runs]);
  return `Go's client, ours and our commands for ${RUN_MS / LIFE_MS} lifetimes: ${Object.keys(routes).join(", ")}`;
}

const SETUP = [
  "role add app",
  "role grant-permission app readwrite --prefix app/",
  "user add oidc-group:staff --no-password",
  "user grant-role oidc-group:staff app",
];

/**
 * Keeps about half a token's lifetime of history, so that a quiet watch cannot resume at the revision of the last renewal.
 * Rarer compactions could remove that revision just while the watch resumes, which is a known limit.
 */
async function compactOften(root: Client): Promise<void> {
  const history: { readonly ms: number; readonly revision: number }[] = [];
  for (const endMs = Date.now() + RUN_MS; Date.now() < endMs; await delay(LIFE_MS / 16)) {
    const { revision } = await root.list("compactor");
    if (revision !== history.at(-1)?.revision) history.push({ ms: Date.now(), revision });
    const old = history.splice(0, history.findLastIndex(({ ms }) => ms <= Date.now() - LIFE_MS / 2) + 1).at(-1);
    if (old !== undefined) await root.call(KV.compact, { revision: BigInt(old.revision) });
  }
}

/**
 * Serves a key set, and writes a new token to the file `token` twice a second. As real providers do, it keeps publishing
 * the old key while its tokens are valid. Only `keepReplacingKey` withdraws a key.
 */
async function startProvider(context: Context, file: (name: string) => string) {
  const [old, next] = [newIssuerKey("old"), newIssuerKey("next")];
  const port = context.takePort();
  let key: IssuerKey = old;
  let published = [old];
  let keyCount = 0;
  let isUp = true;
  const issue = (lifeMs: number) =>
    issueToken(key, {
      sub: "ann",
      groups: ["staff"],
      exp: Math.ceil((Date.now() + lifeMs - PROVIDER_LEEWAY_MS) / 1000),
    });
  const renew = async () => {
    writeFileSync(file("token.new"), await issue(LIFE_MS));
    renameSync(file("token.new"), file("token"));
  };
  const tls = { cert: readFileSync(file("server.crt")), key: readFileSync(file("server.key")) };
  const server = createServer(
    tls,
    (request, response) => isUp ? response.end(keySetOf(...published)) : request.destroy(),
  );
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  await renew();
  const timer = setInterval(renew, 500);
  context.adopt({ stop: () => Promise.resolve((clearInterval(timer), server.close())), logTail: () => "" });
  return {
    url: `https://127.0.0.1:${port}/keys`,
    /** A command cannot renew its token, so it gets one that lasts for its start. */
    get longerToken(): Promise<string> {
      return issue(2 * LIFE_MS);
    },
    /** The period differs from a token's lifetime, so the withdrawals meet tokens of different ages. */
    async keepReplacingKey(): Promise<void> {
      for (let i = 0; i < 4; i++) {
        await delay(0.8 * LIFE_MS);
        key = newIssuerKey(`replacement-${++keyCount}`);
        published = [key];
        await renew();
      }
    },
    async rotateAndFail(): Promise<void> {
      await delay(2 * LIFE_MS);
      key = next;
      published = [old, next];
      await delay(LIFE_MS / 2);
      isUp = false;
      await delay(LIFE_MS);
      isUp = true;
    },
  };
}

/** Nothing may fail, since the client asks for a new token whenever it needs one. */
async function useClient(etcd: Client, prefix: string): Promise<void> {
  await etcd.put(`${prefix}key`, "");
  const { revision } = await etcd.list(prefix);
  const election = etcd.election(`${prefix}election`);
  const events = etcd.watch(`${prefix}key`, { fromRevision: revision + 1 })[Symbol.asyncIterator]();
  const leaders = election.observe()[Symbol.asyncIterator]();
  const held = await etcd.lock(`${prefix}held`, { ttl: 10 });
  const waiting = etcd.lock(`${prefix}held`, { ttl: 10 });
  for (let round = 0, endMs = Date.now() + RUN_MS; Date.now() < endMs; round++) {
    await etcd.put(`${prefix}key`, `${round}`);
    const { value: event } = await events.next();
    equal(event?.type === "put" && event.entry.text(), `${round}`);
    const observed = await etcd.observe(`${prefix}key`);
    const leadership = await election.campaign(`${round}`);
    while ((await leaders.next()).value?.text() !== `${round}`);
    await Promise.all([observed.close(), leadership.release(), delay(300)]);
  }
  ok(!held.lost.aborted, "the lock is lost");
  await held.release();
  await (await waiting).release();
  await etcd.close();
}

/** A command cannot renew its token. Each ends with it, or when it needs it again, and says why. */
async function useCommands(context: Context, etcd: Client, prefix: string, given: (string | Promise<string>)[]) {
  const flags = await Promise.all(given);
  const lease = await etcd.lease(6);
  const election = `${prefix}election`;
  const launch = (name: string, ...words: string[]) =>
    context.launch(`${prefix.replaceAll("/", "-")}${name}`, [...context.subject, ...words, ...flags]);
  const ending = [
    launch("watch", "watch", election, "--prefix"),
    launch("listen", "elect", election, "--listen"),
    launch("keep-alive", "lease", "keep-alive", lease.id.toString(16)),
    launch("lock", "lock", `${prefix}lock`, "--ttl", "5"),
    launch("elect", "elect", `${prefix}other`, "me"),
  ];
  await delay(RUN_MS);
  await etcd.election(election).campaign("a leader");
  for (const command of ending) {
    // The lease of `elect` has etcdctl's TTL of a minute.
    await until(() => !command.isRunning, `${command} ends`, { timeoutMs: 90_000 });
    notEqual((await command.end).code, 0);
    match(command.log(), /invalid auth token/);
  }
  await etcd.close();
}
