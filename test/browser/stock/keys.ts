import { deepStrictEqual, strictEqual } from "node:assert";
import { until } from "../../harness/until.ts";
import { PLAIN_NGINX, plainHaproxy } from "../../interop/reverse_proxies.ts";
import { TRACING } from "./rpc.ts";
import type { Site } from "./site.ts";

/**
 * The timeout is shorter than the heartbeat interval, because a heartbeat could push an event through a proxy's buffer.
 */
const AT_ONCE = { timeoutMs: 10_000, pollMs: 20 };

/** Keys over plain HTTP, with `fetch` and `EventSource`. */
export async function keys(site: Site): Promise<void> {
  // With this flag, only the check of /kv refuses a rebound host name, as for a browser on another machine.
  const cluster = await site.cluster({ name: "keys", flags: ["--host-whitelist", "*"] });
  const [member] = cluster.members;
  const ways = {
    "directly": member.url,
    "through nginx": `http://${(await cluster.startBalancer(PLAIN_NGINX)).endpoint}`,
    "through HAProxy": `http://${(await cluster.startBalancer(plainHaproxy("http"))).endpoint}`,
  };
  for (const [way, base] of Object.entries(ways)) {
    await site.check(`fetch and EventSource, ${way}`, async ({ name, named }) => {
      const key = `${name}/${way}/é`;
      const url = `${base}/kv/${key}`;
      const watch = `${base}/kv?prefix=${name}/${way}/&watch`;
      const shows = (keys: object) =>
        until(async () => Bun.deepEquals((await named.call("followed", watch)).keys, keys), "an event", AT_ONCE);
      const { etag } = await named.call("fetch", url, {
        method: "PUT",
        body: "one",
        headers: { "if-none-match": "*" },
      });
      await named.call("follow", watch);
      await shows({ [key]: "one" });
      // The second comes from the browser's cache, after a 304.
      for (const _ of [1, 2]) deepStrictEqual(await named.call("fetch", url), { status: 200, etag, body: "one" });
      const swap = { method: "PUT", body: "two", headers: { ...TRACING, "if-match": etag! } };
      strictEqual((await named.call("fetch", url, { ...swap, credentials: "include" })).status, 204);
      strictEqual(JSON.parse((await named.call("fetch", url, swap)).body).reason, "PRECONDITION_FAILED");
      strictEqual((await named.call("fetch", url)).body, "two");
      await shows({ [key]: "two" });
      strictEqual((await named.call("fetch", url, { method: "DELETE" })).status, 204);
      await shows({});
      await named.call("unfollow", watch);
    });
  }

  const put = (key: string, body: string) => fetch(`${member.url}/kv/${key}`, { method: "PUT", body });
  const RUN = 'parent.postMessage("ran", "*")';
  await put("page.html", `<!doctype html><script>${RUN}</script>`);
  await put("script.js", RUN);
  await site.check("a stored script never runs", async ({ named }) => {
    for (const key of ["page.html", "script.js"]) {
      deepStrictEqual(await named.call("embed", `${member.url}/kv/${key}`), []);
    }
    deepStrictEqual(await named.call("embed", `data:text/javascript,${RUN}`), ["ran"], "the check can see a script");
  });

  await put("secret", "hidden");
  await site.check("a page of a foreign origin reads and writes nothing", async ({ foreign }) => {
    const url = `${member.url}/kv/secret`;
    for (const init of [{}, { mode: "no-cors" }, { method: "PUT", body: "x" }, { method: "DELETE" }] as const) {
      deepStrictEqual(await foreign.call("fetch", url, init), { status: 0, etag: null, body: "" });
    }
    await foreign.call("follow", `${url}?watch`);
    await until(
      async () => (await foreign.call("followed", `${url}?watch`)).events.includes("gave up"),
      "a refusal",
      AT_ONCE,
    );
    deepStrictEqual((await foreign.call("followed", `${url}?watch`)).keys, {});
    const range = { method: "POST", headers: { "content-type": "application/json" }, body: '{"key":"YQ=="}' };
    strictEqual((await foreign.call("fetch", `${member.url}/etcdserverpb.KV/Range`, range)).status, 0);
    const body = JSON.stringify({ key: btoa("secret"), value: btoa("x") });
    strictEqual(await foreign.call("postBlindly", `${member.url}/v3/kv/put`, body), false);
    strictEqual(await (await fetch(url)).text(), "hidden");
  });

  await site.check("a page under a rebound name reads nothing", async ({ rebound }) => {
    rebound.reboundTo = member.url;
    for (const path of ["/kv/secret", "/kv?prefix=", "/kv/secret?watch"]) {
      const { body } = await rebound.call("fetch", path, { referrerPolicy: "no-referrer" });
      strictEqual(JSON.parse(body).reason, "UNKNOWN_HOST");
    }
  });
}
