/**
 * A part of `npm run test:browser`: the README's page, with only its URL changed, on the cluster that the manual recommends. It
 * runs in Chromium and Firefox, directly and through nginx, through a rolling restart and, behind nginx, an outage.
 * The machine needs IPv6 loopback.
 */

import { deepStrictEqual, match, ok, strictEqual } from "node:assert";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { blocksOf } from "../../docs/page.ts";
import { until } from "../../harness/until.ts";
import { TemporaryHost } from "../../interop/cluster/host.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { builtExecutable, PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { Deployment } from "../balancers/deployment.ts";
import { CERTUTIL, CHROMIUM, FIREFOX, scriptOf } from "../browsers.ts";

const BROWSERS = [CHROMIUM, FIREFOX];
const WAITING = { timeoutMs: 60_000, pollMs: 100 };
/** Browsers resolve db.localhost to the first two, so it is a name with several members behind it. */
const CLIENT_HOSTS = ["127.0.0.1", "[::1]", "127.0.0.3"];

const host = await TemporaryHost.create([builtExecutable()]);
const [clientPort, peerPort, nginxPort] = [host.takePort(), host.takePort(), host.takePort()];
const appUrl = `https://app.localhost:${nginxPort}`;
const dbUrl = `https://db.localhost:${clientPort}`;
/** The direct page has an origin of its own, so that --cors cannot be what admits the page behind nginx. */
const otherAppUrl = appUrl.replace("app.", "other.");
const plans = CLIENT_HOSTS.map((name, i) => {
  const endpoint = `${name}:${clientPort}`;
  const url = `https://${endpoint}`;
  const flags = ["--listen-client-urls", url, "--advertise-client-urls", url];
  return { endpoint, peerAddress: `127.0.0.${i + 1}:${peerPort}`, flags };
});
const deployment = new Deployment(host, plans, otherAppUrl);
const { cluster, balancers, caFile } = deployment;
const cleanups = [() => {
  // A process that is exiting cannot wait, but the signals are sent at once.
  void host.stopServers();
  rmSync(host.directory, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 });
}];
// The browsers have process groups of their own, and would outlive this process.
process.once("exit", () => cleanups.reverse().forEach((cleanup) => cleanup()));
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));

const [readme] = blocksOf(readFileSync(join(PROJECT_DIRECTORY, "README.md"), "utf8"), "js")
  .filter((code) => code.includes("EventSource"));
const pages = [
  { name: "direct", origin: otherAppUrl, script: readme.replace("http://localhost:2379", dbUrl) },
  { name: "nginx", origin: appUrl, script: readme.replace("http://localhost:2379", "") },
  { name: "client", origin: appUrl, script: scriptOf("test/browser/production/client_page.ts") },
];

const written: string[] = [];
/** The keys that each page has logged, by "/BROWSER/PAGE". */
const logged = new Map<string, string[]>(
  BROWSERS.flatMap((browser) => pages.map(({ name }) => [`/${browser.name}/${name}`, []])),
);

/** Shows a browser all pages in frames, and receives what they log. */
const collector = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  async fetch(request) {
    const { pathname } = new URL(request.url);
    if (request.method === "POST") {
      const { entries } = await request.json() as { entries: { key: string }[] };
      logged.get(pathname)?.push(...entries.map(({ key }) => key));
      return new Response();
    }
    const frames = pages.map(({ name, origin }) =>
      `<iframe src="${origin}/${name}.html#${pathname}/${name}"></iframe>`
    );
    return new Response(frames.join(""), { headers: { "content-type": "text/html" } });
  },
});

/** The README's script shows each key as the text of the body, which this page then logs. */
function htmlOf(name: string): string {
  return `<!doctype html><meta charset="utf-8"><script>
    console.log = (body) => fetch("${collector.url.origin}" + location.hash.slice(1), { method: "POST", mode: "no-cors", body });
  </script><script type="module">
    new MutationObserver((records) => {
      const texts = records.flatMap(({ addedNodes }) => [...addedNodes]);
      console.log(JSON.stringify({ entries: texts.map(({ data }) => ({ key: data.replace(" is value", "") })) }));
    }).observe(document.body, { childList: true });
  </script><script type="module" src="${name}.js"></script>`;
}

/** Writes a new key. Every page must then have logged every key exactly once. */
async function checkChange(when: string): Promise<void> {
  const key = `config/${written.length}`;
  written.push(key);
  await cluster.asRoot("put", key, "value");
  const describe = () => `all pages log ${key}: ${JSON.stringify([...logged])}\n${balancers.nginx.logTail()}`;
  await until(() => logged.values().every((keys) => keys.includes(key)), describe, WAITING);
  for (const [page, keys] of logged) deepStrictEqual([page, keys], [page, written]);
  console.log(`ok     every page is up to date ${when}`);
}

async function request(path: string, ...flags: string[]) {
  const { stdout, stderr } = await executeOrThrow("curl", [
    ...["-sS", "--noproxy", "*", "--connect-to", "::127.0.0.1:", "--cacert", caFile, "--path-as-is", "-m", "25"],
    ...["-w", "%{stderr}%{http_code} %{time_total} %{content_type}", ...flags, appUrl + path],
  ]);
  const [status, seconds, type] = stderr.split(" ");
  return { status: Number(status), seconds: Number(seconds), type, body: stdout };
}

async function checkWhatNginxPasses(): Promise<void> {
  const post = ["-H", "content-type: application/json", "-d", JSON.stringify({ key: btoa("config/0") })];
  const cases: [status: number, path: string, ...flags: string[]][] = [
    [200, "/kv/config/0"],
    [200, "/etcdserverpb.KV/Range", ...post, "-H", `origin: ${appUrl}`],
    [403, "/etcdserverpb.KV/Range", ...post, "-H", "origin: https://foreign.localhost"],
    // The member refuses the content type of a unary call, so nginx has passed the request.
    [415, "/keelson.v1.Watch/Observe", ...post],
    [401, "/kv/private"],
    [200, "/kv/config/0", "-u", "visitor:password"],
    [401, "/kv/config/0", "-H", "authorization: Bearer wrong"],
    [403, "/kv/config/0", "-X", "DELETE"],
    [403, "/etcdserverpb.KV/Put", ...post],
    [403, "/etcdserverpb.Auth/Authenticate", ...post],
    [403, "/keelson.v1.Inspect/WhoAmI", ...post],
    [404, "/v3/kv/range", ...post],
    [404, "/metrics"],
    [404, "/console/"],
    [403, "/%6bv/..\\metrics"],
    [403, "/console/..%2fkv"],
  ];
  for (const [status, path, ...flags] of cases) {
    strictEqual(`${path} ${(await request(path, ...flags)).status}`, `${path} ${status}`);
  }
  console.log("ok     nginx passes only reads and watches, as a guest");
}

async function checkHungMember(): Promise<void> {
  const [member] = cluster.members;
  member.signal("SIGSTOP");
  let slowCount = 0;
  // If it was the leader, the others refuse until they have elected one.
  for (let i = 0; i < 9; i++) {
    await until(
      async () => {
        const { status, seconds } = await request("/kv/config/0");
        if (seconds > 9) slowCount++;
        return status === 200;
      },
      "a read succeeds",
      WAITING,
    );
  }
  member.signal("SIGCONT");
  ok(slowCount <= 1, `${slowCount} reads waited for ${member}`);
  console.log("ok     nginx avoids a member that hangs");
}

async function checkOutage(): Promise<void> {
  const [last, ...others] = cluster.members;
  for (const member of others) await member.stop();
  await until(
    async () => {
      const { status, seconds } = await request("/kv/config/0");
      return status >= 502 && seconds < 2;
    },
    "a member without a leader refuses at once",
    WAITING,
  );
  await last.stop();
  strictEqual((await request("/kv/config/0")).status, 502);
  const bodies = new Set<string>();
  // This takes long enough for every page to get the same response.
  for (let i = 0; i < 7; i++) {
    const { status, type, body } = await request("/kv/config/a.html?watch", "-H", "accept: text/event-stream");
    deepStrictEqual([status, type], [200, "text/event-stream"]);
    match(body, /^retry: [1-5]\d{3}\nevent: interrupted\ndata: \{\}\n\n$/);
    bodies.add(body);
    await Bun.sleep(1000);
  }
  ok(bodies.size > 1, "the delays differ");
  await Promise.all(cluster.members.map((member) => member.start()));
  // Without nginx, a browser may have given up.
  for (const { name } of BROWSERS) logged.delete(`/${name}/direct`);
  await checkChange("behind nginx after an outage of all members");
}

await CERTUTIL.provide();
for (const { name, script } of pages) {
  await Bun.write(cluster.path("www", `${name}.html`), htmlOf(name));
  await Bun.write(cluster.path("www", `${name}.js`), script);
}
await deployment.start();
await balancers.startNginx(nginxPort);
for (const { name, open } of BROWSERS) {
  cleanups.push(open(cluster.path(name), collector.url + name, caFile));
}
await checkChange("at the start");
await checkWhatNginxPasses();
await checkHungMember();
for (const member of cluster.members) {
  await member.stop();
  await checkChange(`while ${member} is down`);
  await member.start();
}
await checkChange("after the rolling restart");
await checkOutage();
process.exit(0);
