import { ok, strictEqual } from "node:assert";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { plainHaproxy } from "../../interop/reverse_proxies.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { MemberProcess } from "../../processes/member.ts";
import { builtExecutable } from "../../runner/mod.ts";
import type { Site } from "./site.ts";

const WAITING = { timeoutMs: 40_000, pollMs: 100 };

/** One EventSource on one member, and one that a balancer moves between members, live through a cluster's troubles. */
export async function life(site: Site): Promise<void> {
  const cluster = await site.cluster({ name: "life0" }, { name: "life1" }, { name: "life2" });
  const { members } = cluster;
  const [first, second, third] = members;
  const { endpoint } = await cluster.startBalancer(plainHaproxy("tcp"));
  const urls = [first.url, `http://${endpoint}`].map((url) => `${url}/kv?prefix=app/&watch`);
  const keelson = (...args: string[]) => executeOrThrow(builtExecutable(), args);

  let state: Record<string, string> = {};
  let count = 0;
  /** Adds two keys and deletes the oldest, so that a missed change of either kind shows for good. */
  const change = async ({ url }: MemberProcess): Promise<void> => {
    const send = (key: string, init: RequestInit) =>
      until(async () => (await fetch(`${url}/kv/${key}`, init)).status < 500, "a write", WAITING);
    for (const key of [`app/${++count}`, `app/${++count}`]) await send(key, { method: "PUT", body: state[key] = key });
    const [oldest] = Object.keys(state);
    await send(oldest, { method: "DELETE" });
    delete state[oldest];
  };
  /** `resets` says for each URL whether the state must be sent again; undefined if either is right. */
  const check = (what: string, resets: (boolean | undefined)[]) =>
    site.check(`an EventSource ${what}`, async ({ name, named }) => {
      for (const [i, url] of urls.entries()) {
        let seen = await named.call("followed", url);
        const hasState = async () => Bun.deepEquals((seen = await named.call("followed", url)).keys, state);
        await until(hasState, () => `${url} shows ${JSON.stringify(state)}, not ${JSON.stringify(seen)}`, WAITING);
        const { events } = await named.call("followed", url, true);
        // Firefox gives up when it cannot connect to another origin. The page then makes a new EventSource.
        if (events.includes("gave up")) ok(name === "Firefox" && downUrls.includes(url), `${url}: ${events}`);
        else if (resets[i] !== undefined) strictEqual(events.includes("reset"), resets[i], `${url}: ${events}`);
      }
    });
  /** The URLs behind which a member goes down in the current step. */
  let downUrls = urls;

  await change(first);
  for (const { named } of site.visitors) for (const url of urls) await named.call("follow", url);
  await check("gets the state", [true, true]);

  for (const [i, member] of members.entries()) {
    await member.stop("SIGTERM");
    await change(members[(i + 1) % 3]);
    await cluster.restart(member);
  }
  await check("resumes through a rolling restart", [false, false]);

  downUrls = [urls[1]];
  await Promise.all([second.stop("SIGKILL"), third.stop("SIGKILL")]);
  await site.check("an EventSource hears that the leader is lost", async ({ named }) => {
    const wasRefused = async () =>
      (await named.call("followed", urls[0])).events.join().startsWith("interrupted,interrupted");
    await until(wasRefused, "the end of a stream, and then a refused one", WAITING);
  });
  await Promise.all([cluster.restart(second), cluster.restart(third)]);
  await change(second);
  await check("resumes after a lost leader", [false, false]);

  downUrls = urls;
  // The first member has applied the compaction by the time it serves a linearizable read.
  await first.stop("SIGTERM");
  await change(second);
  await keelson("compaction", (await cluster.status(second)).header.revision!, "--endpoints", second.endpoint);
  await cluster.restart(first);
  await check("gets the state again after a compaction", [true, undefined]);

  const snapshot = join(site.directory, "snapshot.db");
  const saved = { ...state };
  await keelson("snapshot", "save", snapshot, "--endpoints", second.endpoint);
  await change(second);
  await check("follows changes that a restore will undo", [false, false]);
  await cluster.stop();
  for (const member of members) {
    member.wipe();
    await keelson(
      ...["snapshot", "restore", snapshot, "--name", member.name, "--data-dir", member.dataDirectory],
      ...["--initial-cluster", cluster.initialCluster],
      ...["--initial-advertise-peer-urls", member.peerUrl, "--bump-revision", "1000", "--mark-compacted"],
    );
  }
  state = saved;
  await cluster.start();
  await change(third);
  await check("ends with the state of a restored cluster", [true, true]);
}
