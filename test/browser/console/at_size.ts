/**
 * `npm run bench:console` measures how long each screen takes to show its first data, with much data and a slow link.
 * Each sample loads the page with an empty cache, over plain HTTP. It fails if a median exceeds the limit. A screen
 * that shows no data counts as GIVE_UP_MS, and the remaining screens are still measured.
 *
 *     --only REGEXP   only the screens with such a name, as in "role=tenant as root"
 *
 * The store has 100,000 keys, and the link 100 ms of latency. A run takes several minutes.
 */

import { type AddressInfo, connect as dial, createServer, type Socket } from "node:net";
import process from "node:process";
import { parseArgs } from "node:util";
import { utf8 } from "../../../src/base/bytes.ts";
import { Auth, Lease, Namespaces } from "../../../src/client/messages/mod.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { addUsers, reset } from "./controls_store.ts";
import { signIn } from "./hostile.ts";
import { putMany } from "./much.ts";
import { check, launchChromium, Trial } from "./trial.ts";

const ROUND_TRIP_MS = 100;
const LIMIT_MS = 2000;
const GIVE_UP_MS = 30_000;
const SAMPLES = 3;
const KEYS = 100_000;
const LEASES = 10_000;
const USERS = 2000;
const BATCH = 100;

/** Each place, and a selector for its first data. */
const PLACES = {
  overview: ".verdict",
  keys: ".row .mono",
  "keys?key=/acme/many/0090000": ".row[aria-selected=true]",
  "keys?find=0099999": ".row mark",
  "history?key=/acme/text": ".row",
  watch: "text=No events yet",
  leases: ".row",
  "leases?view=locks": ".row",
  access: ".row",
  "access?role=tenant": ".grants li",
  namespaces: "td",
  space: "td",
  requests: ".row, .empty",
  metrics: "canvas",
  backups: ".empty",
};

const wanted = new RegExp(parseArgs({ options: { only: { type: "string" } } }).values.only ?? "");
const screens = ["root", "tenant"]
  .flatMap((user) => Object.entries(PLACES).map(([place, selector]) => ({ user, place, selector })))
  .filter(({ user, place }) => wanted.test(`${place} as ${user}`));
check(screens.length > 0, "no screen matches --only");

const trial = await Trial.start(await launchChromium(""));
let slowest = { name: "", ms: 0 };
try {
  const [{ url }] = await trial.startMembers([{
    name: "large",
    flags: ["--max-txn-ops", "10000", "--unsafe-no-fsync"],
  }]);
  await fill(url);
  const far = await delayed(Number(new URL(url).port));
  for (const [index, { user, place, selector }] of screens.entries()) {
    const first = await trial.newPage();
    await signIn(first, far, user);
    const cookies = await first.context().cookies();
    await first.context().close();
    const samples: number[] = [];
    while (samples.length < SAMPLES) {
      const context = await trial.newContext();
      const page = await trial.newPage(context);
      await context.addCookies(cookies);
      await page.goto(`${far}/console/#/${place}`, { waitUntil: "commit" });
      const now = () => page.waitForTimeout(20).then(() => page.evaluate(() => Math.round(performance.now())));
      const data = page.locator(place.includes("role=") && user === "root" ? "text=user-0" : selector).first();
      // `waitFor` polls only twice a second after a while, which would add to the sample.
      while (!await data.isVisible() && await now() < GIVE_UP_MS);
      samples.push(await now());
      if (samples.at(-1)! >= GIVE_UP_MS) trial.failures.push(`${place} as ${user}: ${await page.innerText("body")}`);
      await context.close();
    }
    const ms = samples.toSorted((a, b) => a - b)[SAMPLES >> 1];
    const name = `${place} as ${user}`;
    const label = `${index + 1}/${screens.length} ${name}`;
    console.log(`${label.padEnd(46)} ${String(ms).padStart(5)} ms  (${samples.join(", ")})`);
    if (ms > slowest.ms) slowest = { name, ms };
  }
} finally {
  await trial.end();
}
for (const failure of trial.failures) console.error(failure);
console.log(`slowest: ${slowest.name}, ${slowest.ms} ms; the limit is ${LIMIT_MS} ms`);
process.exit(slowest.ms <= LIMIT_MS && trial.failures.length === 0 ? 0 : 1);

async function fill(url: string): Promise<void> {
  using root = await addUsers(url);
  await reset(root);
  using etcd = connect(url, { user: "root", password: "root" });
  await etcd.call(Namespaces.update, { name: utf8("acme"), keys: 0n });
  for (let start = 0; start < KEYS; start += 10_000) await putMany(etcd, "/acme/many/", start);
  for (let start = 0; start < LEASES; start += BATCH) {
    await inBatch(start, async (index) => {
      const { ID } = await etcd.call(Lease.grant, { TTL: 36_000n });
      await etcd.put(`/acme/workers/${index}`, "", { lease: ID });
    });
  }
  for (let start = 0; start < USERS; start += BATCH) {
    await inBatch(start, async (index) => {
      await etcd.call(Auth.userAdd, { name: `user-${index}`, options: { no_password: true } });
      await etcd.call(Auth.userGrantRole, { user: `user-${index}`, role: "tenant" });
    });
  }
}

function inBatch(start: number, run: (index: number) => Promise<unknown>): Promise<unknown> {
  return Promise.all(Array.from({ length: BATCH }, (_, index) => run(start + index)));
}

/** Starts a TCP proxy that delays every connection and every byte. Unlike Chromium's emulation, it delays WebSockets. */
async function delayed(port: number): Promise<string> {
  const pipe = (from: Socket, to: Socket, openMs: number) => {
    // Timers of different lengths may fire out of order, so each action waits for the one before it.
    let last: Promise<unknown> = Promise.resolve();
    const later = (action: () => void) => {
      last = Promise.all([last, Bun.sleep(Math.max(0, openMs - performance.now()) + ROUND_TRIP_MS / 2)]).then(action);
    };
    from.setNoDelay().on("error", () => {});
    from.on("data", (bytes) => later(() => to.write(bytes))).on("close", () => later(() => to.end()));
  };
  const proxy = createServer((browser) => {
    const member = dial(port, "127.0.0.1");
    // A TCP handshake takes one round trip before the first byte is sent.
    pipe(browser, member, performance.now() + ROUND_TRIP_MS);
    pipe(member, browser, 0);
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}
