/** Tests keys over plain HTTP with common HTTP clients. test/browser/stock does the same for browsers. */
import { deepStrictEqual, strictEqual } from "node:assert";
import { Buffer } from "node:buffer";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import { gateway } from "../../processes/gateway.ts";
import { fromDebian, onPath } from "../../runner/mod.ts";
import { Cluster } from "../cluster/cluster.ts";
import type { Case } from "../context.ts";
import { Program } from "../forms.ts";
import { PYTHON_CLIENTS } from "../python.ts";
import { PLAIN_NGINX, plainHaproxy } from "../reverse_proxies.ts";

const WGET = fromDebian("wget");
const PROXIES = { nginx: PLAIN_NGINX, HAProxy: plainHaproxy("http") };
/**
 * The timeout is shorter than the heartbeat interval, because a heartbeat could push an event through a proxy's buffer.
 */
const AT_ONCE = { timeoutMs: 10_000, pollMs: 20 };

const REQUESTS = `import sys, requests
method, url, *path = sys.argv[1:]
with requests.request(method, url, data=open(path[0], "rb") if path else None, stream=True) as response:
    response.raise_for_status()
    while chunk := response.raw.read1(65536): sys.stdout.buffer.write(chunk); sys.stdout.flush()`;
const FETCH = `const [method, url, path] = process.argv.slice(1);
fetch(url, { method, body: path && require("fs").readFileSync(path) }).then(async ({ ok, body }) => {
  if (!ok) process.exit(1);
  for await (const chunk of body ?? []) process.stdout.write(chunk);
});`;

/** Each command sends the file, if there is one, prints the response's body as it arrives, and fails on an error status. */
function clients(): Record<string, (method: string, url: string, file?: string) => string[]> {
  const curl = (method: string, url: string, file?: string) => [
    ...["curl", "-sfN", "-X", method, url],
    ...file ? ["--data-binary", `@${file}`] : [],
  ];
  return {
    curl,
    "curl --http2": (...request) => [...curl(...request), "--http2"],
    wget: (method, url, file) => [WGET.path, "-qO-", `--method=${method}`, url, ...file ? [`--body-file=${file}`] : []],
    requests: (...request) => [PYTHON_CLIENTS.path, "-c", REQUESTS, ...request as string[]],
    fetch: (...request) => ["node", "-e", FETCH, ...request as string[]],
  };
}

export const httpKeysClients: Case = {
  name: "http_keys_clients",
  about: "curl, wget, requests and fetch write, read and watch keys, directly and through nginx and HAProxy",
  needs: [
    ...["curl", "node"].map(onPath),
    WGET,
    PYTHON_CLIENTS,
    ...Object.values(PROXIES).map(({ program }) => program),
  ],
  async run(context) {
    const metricsUrl = `http://127.0.0.1:${context.takePort()}`;
    const member = await context.start("subject", ["--http-keys", "--listen-metrics-urls", metricsUrl]);
    const ways: Record<string, string> = { directly: member.url };
    for (const [name, { program, configure }] of Object.entries(PROXIES)) {
      const port = context.takePort();
      await new Program(context, [program.path, ...configure(context.directory, port, [member.endpoint])]).listensAt(
        port,
      );
      ways[name] = `http://127.0.0.1:${port}`;
    }
    const value = "a=1&b=%20+é\r\n".repeat(60_000);
    const file = join(context.directory, "value");
    writeFileSync(file, value);
    for (const [client, command] of Object.entries(clients())) {
      const send = ([program, ...args]: string[]) => executeOrThrow(program, args);
      for (const [way, base] of Object.entries(ways)) {
        const url = `${base}/kv/app/a%20é`;
        const watch = new Program(context, command("GET", `${base}/kv?prefix=app/&watch`));
        const shows = (text: string) =>
          watch.reaches(() => watch.log().includes(text), `${client}, ${way}: event`, AT_ONCE);
        await watch.logs("event: synced");
        await send(command("PUT", url, file));
        await shows(`{"key":"app/a é","value":${JSON.stringify(value)},`);
        const { stdout } = await send(command("GET", url));
        strictEqual(Buffer.byteLength(stdout), Buffer.byteLength(value), `${client}, ${way}`);
        await send(command("DELETE", url));
        await shows('{"key":"app/a é","deleted":true');
        await watch.stop();
      }
    }
    // The second request has If-Modified-Since.
    for (const body of ["old", "new"]) {
      await fetch(`${member.url}/kv/mirrored`, { method: "PUT", body });
      await executeOrThrow(WGET.path, ["-qN", "-P", context.directory, `${member.url}/kv/mirrored`]);
      strictEqual(readFileSync(join(context.directory, "mirrored"), "utf8"), body);
    }
    strictEqual((await fetch(`${metricsUrl}/kv/mirrored`)).status, 404);
  },
};

const WRITERS = 20;
const INCREMENTS = 5;

export const httpKeysCluster: Case = {
  name: "http_keys_cluster",
  about: "ETags and event IDs on three members, through a restart and a wipe; refusals, and their audit lines",
  isTimed: true,
  async run(context) {
    const audit = join(context.directory, "audit.log");
    const flags = ["--http-keys", "--bcrypt-cost", "4", "--audit-log", audit];
    const cluster = await Cluster.start(context, ["subject", "subject", "subject"], { flags });
    await restartAndWipe(cluster);
    await countByIfMatch(cluster);
    await renewAndExpire(cluster);
    await refuseAndAudit(cluster, audit);
  },
};

/** An ETag and an event ID hold on every member and through a restart, but not in a cluster that was founded again. */
async function restartAndWipe(cluster: Cluster): Promise<void> {
  const { members } = cluster;
  const [first] = members;
  const url = `${first.url}/kv/theme`;
  const eventsUpTo = async (text: string, url: string, id = ""): Promise<string> => {
    const response = await fetch(`${url}?watch`, {
      headers: { "last-event-id": id },
      signal: AbortSignal.timeout(20_000),
    });
    let events = "";
    for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
      if ((events += chunk).includes(text) && events.endsWith("\n\n")) break;
    }
    return events;
  };
  const etag = (await fetch(url, { method: "PUT", body: "dark" })).headers.get("etag")!;
  const [, id] = /^id: (.+\d)$/m.exec(await eventsUpTo("event: synced", url))!;
  /** Returns how each member responds to the ETag, and then to the event ID. */
  const outcomes = async (): Promise<string[]> => {
    const urls = members.map(({ url }) => `${url}/kv/theme`);
    const headers = { "if-none-match": etag };
    const reads = await Promise.all(urls.map(async (url) => (await fetch(url, { headers })).status));
    const swap = await fetch(url, { method: "PUT", body: "swapped", headers: { "if-match": etag } });
    await fetch(url, { method: "PUT", body: "last" });
    const streams = await Promise.all(urls.map((url) => eventsUpTo('"last"', url, id)));
    return [`${reads} ${swap.status}`, ...streams.map((events) => events.includes("reset") ? "reset" : "resumed")];
  };
  await first.stop("SIGTERM");
  await cluster.restart(first);
  deepStrictEqual(await outcomes(), ["304,304,304 204", "resumed", "resumed", "resumed"]);

  await cluster.stop();
  for (const member of members) member.wipe();
  await Promise.all(members.map((member) => cluster.restart(member)));
  const newer = (await fetch(url, { method: "PUT", body: "light" })).headers.get("etag")!;
  deepStrictEqual(newer.split("-", 2), etag.split("-", 2), "the cluster ID and the revision repeat");
  deepStrictEqual(await outcomes(), ["200,200,200 412", "reset", "reset", "reset"]);
}

async function countByIfMatch({ members }: Cluster): Promise<void> {
  const [{ url }] = members;
  await fetch(`${url}/kv/count`, { method: "PUT", body: "0" });
  await Promise.all(Array.from({ length: WRITERS }, async (_, writer) => {
    const at = (turn: number) => `${members[(writer + turn) % 3].url}/kv/count`;
    for (let done = 0; done < INCREMENTS;) {
      const read = await fetch(at(0));
      const body = String(Number(await read.text()) + 1);
      const { status } = await fetch(at(1), {
        method: "PUT",
        body,
        headers: { "if-match": read.headers.get("etag")! },
      });
      if (status === 204) done++;
      else strictEqual(status, 412);
    }
  }));
  strictEqual(await (await fetch(`${url}/kv/count`)).text(), String(WRITERS * INCREMENTS));
}

/** Renewals through every member keep a key beyond its TTL, which a second key measures. */
async function renewAndExpire({ members }: Cluster): Promise<void> {
  const [{ url }] = members;
  const isGone = async (key: string) => (await fetch(`${url}/kv/${key}`)).status === 404;
  const { headers } = await fetch(`${url}/kv/lock?ttl=4`, { method: "PUT" });
  const renewal = { method: "POST", headers: { "if-match": String(headers.get("etag")) } };
  const renew = () =>
    Promise.all(members.map(async ({ url }) => (await fetch(`${url}/kv/lock?renew`, renewal)).status));
  await fetch(`${url}/kv/timer?ttl=6`, { method: "PUT" });
  const hasOutlived = async () => {
    deepStrictEqual(await renew(), [204, 204, 204]);
    return await isGone("timer");
  };
  await until(hasOutlived, "the other key expires", { pollMs: 200 });
  await until(() => isGone("lock"), "the lock expires", { pollMs: 200 });
  deepStrictEqual(await renew(), [412, 412, 412]);
}

async function refuseAndAudit({ members: [{ url }] }: Cluster, audit: string): Promise<void> {
  for (const name of ["root", "ann"]) await gateway(url, "auth/user/add", { name, password: name });
  await gateway(url, "auth/role/add", { name: "own" });
  await gateway(url, "auth/role/grant", { name: "own", perm: { permType: "READWRITE", key: btoa("own") } });
  for (const [user, role] of [["root", "root"], ["ann", "own"]]) {
    await gateway(url, "auth/user/grant", { user, role });
  }
  await gateway(url, "auth/enable", {});
  const { token } = await gateway<{ token: string }>(url, "auth/authenticate", { name: "ann", password: "ann" });
  const outcome = async (line: string, authorization?: string) => {
    const [method, target, etag] = line.split(" ");
    const headers = { ...authorization && { authorization }, ...etag && { "if-match": etag } };
    const response = await fetch(url + target, { method, headers });
    return `${response.status} ${response.ok ? await response.text() : (await response.json()).reason}`;
  };
  strictEqual(await outcome("PUT /kv/own", `bearer ${token}`), "204 ");
  const lines = [
    "GET /kv/count",
    "GET /kv?prefix=own",
    "GET /kv?prefix=&children",
    "GET /kv?prefix=&watch",
    "PUT /kv/count?ttl=9m",
    "DELETE /kv/count",
    'PUT /kv/count "any"',
  ];
  for (const line of lines) {
    deepStrictEqual(
      [line, await outcome(line, token), await outcome(line), await outcome(line, "wrong.1")],
      [line, "403 PERMISSION_DENIED", "401 USER_NAME_IS_EMPTY", "401 INVALID_AUTH_TOKEN"],
    );
  }
  /** Returns the last action on a key that each refused call of this user would have taken. */
  const denied = (name: string) =>
    readFileSync(audit, "utf8").split("\n").slice(0, -1).map((line) => JSON.parse(line))
      .filter(({ user, code, keys }) => user === name && code !== "OK" && keys)
      .map(({ keys }) => keys.at(-1).do);
  const actions = ["read", "read", "read", "read", "put", "delete", "read", "put"];
  const isLogged = () => denied("").length >= 2 * actions.length;
  await until(isLogged, () => `all refusals in the audit log, not ${denied("")}`, AT_ONCE);
  deepStrictEqual(denied("ann"), actions);
  deepStrictEqual(denied("").sort(), [...actions, ...actions].sort());
}
