/** Watches over plain HTTP, as libraries and the manual's example read them. */
import { deepStrictEqual, strictEqual } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { chromium, type Page } from "playwright-core";
import { findBrowser } from "../../browser/find_browser.ts";
import { until } from "../../harness/until.ts";
import { gateway } from "../../processes/gateway.ts";
import type { Case, Context } from "../context.ts";
import type { Server } from "../process.ts";
import { type Follower, followWithAll, followWithLimited, SSE_LIBRARIES } from "../sse_libraries.ts";
import { PROJECT_DIRECTORY } from "../tools.ts";

const FLAGS = ["--http-keys", "--cors", "localhost"];
const KEY_COUNT = 3000;
const KEYS_PER_TXN = 100;
/** The value contains the characters that some languages treat as a line break. */
const VALUE = ` é😀\r\n\u0085\u2028data: ${"x".repeat(200)}`;
const WAITING = { timeoutMs: 60_000, pollMs: 500 };

export const sseLibraries: Case = {
  name: "sse_libraries",
  about: "eight libraries for Server-Sent Events follow 3,000 keys through a restart and a crash",
  release: "installs eight libraries",
  needs: SSE_LIBRARIES,
  async run(context) {
    const member = await context.start("subject", FLAGS);
    const url = `${member.url}/kv?prefix=app/&watch`;
    const state = new Map<string, string>();
    const put = async (keys: string[]) => {
      const success = keys.map((key) => ({
        requestPut: { key: btoa(key), value: Buffer.from(VALUE).toString("base64") },
      }));
      await gateway(member.url, "kv/txn", { success });
      for (const key of keys) state.set(key, VALUE);
    };
    while (state.size < KEY_COUNT) await put(Array.from({ length: KEYS_PER_TXN }, (_, i) => `app/${state.size + i}`));
    const followers = await followWithAll(context, url, await startBrowser(context, member));
    await expectState(followers, state, "at first");
    for (const signal of ["SIGKILL", "SIGTERM"] as const) {
      await member.stop(signal);
      await member.start();
      await put([`app/${signal}`]);
      await expectState(followers, state, `after ${signal}`);
    }
    for (const follower of followers) {
      const { resetCount, entryCount } = replay(follower);
      deepStrictEqual([follower.name, resetCount, entryCount], [follower.name, 1, state.size]);
    }

    // A revision is one event, however large. Three libraries need the setting that the manual names.
    const raised = followWithLimited(context, url, 16 << 20);
    await expectState(raised, state, "with a higher limit");
    state.set("app/large", VALUE.repeat(2000));
    await fetch(`${member.url}/kv/app/large`, { method: "PUT", body: state.get("app/large") });
    const all = followers.map((follower) => raised.find(({ name }) => name === follower.name) ?? follower);
    await expectState(all, state, "after a large value");
    await gateway(member.url, "kv/deleterange", { key: btoa("app/"), rangeEnd: btoa("app0") });
    await expectState(all, new Map(), "after the delete of the prefix");
  },
};

export const sseExample: Case = {
  name: "sse_example",
  about: "the EventSource of docs/http.md resumes after a silent connection, a proxy's 502 and a restart",
  async run(context) {
    const member = await context.start("subject", FLAGS);
    const page = await (await startBrowser(context, member))();
    const [example] = readFileSync(join(PROJECT_DIRECTORY, "docs/http.md"), "utf8").split("```js\n")[1].split("```");
    const follows = async (value: string) => {
      await fetch(`${member.url}/kv/app/theme`, { method: "PUT", body: value });
      await until(async () => await page.evaluate('settings.get("app/theme")') === value, value, WAITING);
    };
    await page.clock.install();
    await page.addScriptTag({ content: example.replace("http://localhost:2379", member.url) });
    await follows("the state");
    await follows("a change");
    await page.evaluate('settings.set("mark", "a reset removes it")');

    member.signal("SIGSTOP");
    await page.route(/watch/, (route) => route.fulfill({ status: 502 }), { times: 1 });
    await Promise.all([page.waitForRequest(/watch/), page.clock.runFor(45_000)]);
    member.signal("SIGCONT");
    await follows("a change after the silence");
    await member.stop();
    await member.start();
    await follows("a change after the restart");
    strictEqual(await page.evaluate('settings.has("mark")'), true);
  },
};

/** Returns a function that opens a page, on another origin than the member's. */
async function startBrowser(context: Context, member: Server): Promise<() => Promise<Page>> {
  const browser = await chromium.launch({ executablePath: findBrowser() });
  context.adopt({ stop: () => browser.close(), logTail: () => "" });
  return async () => {
    const page = await browser.newPage();
    await page.goto(`${member.url.replace("127.0.0.1", "localhost")}/readyz`);
    return page;
  };
}

async function expectState(followers: Follower[], state: Map<string, string>, when: string): Promise<void> {
  let behind = followers;
  const hasState = ({ keys, isSynced }: ReturnType<typeof replay>) => isSynced && Bun.deepEquals(keys, state);
  const haveState = () => (behind = behind.filter((follower) => !hasState(replay(follower)))).length === 0;
  await until(haveState, () => `the state in ${behind.map(({ name }) => name).join(", ")} ${when}`, WAITING);
}

/** Applies a follower's events as the manual says. */
function replay({ name, output }: Follower) {
  const keys = new Map<string, string>();
  let resetCount = 0;
  let entryCount = 0;
  let isSynced = false;
  for (const [, event, data] of output().matchAll(/^event:(\w*) ([^\n]*)\n/gm)) {
    if (data === "") throw new Error(`${name} has delivered an event without data`);
    if (event === "synced") isSynced = true;
    if (event === "reset") {
      keys.clear();
      resetCount++;
    }
    if (event !== "" && event !== "message") continue;
    for (const { key, value, deleted } of JSON.parse(data).entries) {
      if (deleted) keys.delete(key);
      else keys.set(key, value);
      entryCount++;
    }
  }
  return { keys, isSynced, resetCount, entryCount };
}
