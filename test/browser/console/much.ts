import { statSync } from "node:fs";
import type { Page } from "playwright-core";
import { utf8 } from "../../../src/base/bytes.ts";
import { Auth, KV, Lease } from "../../../src/client/messages/mod.ts";
import type { Client } from "../../../src/client/mod.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { check, sees, type Trial } from "./trial.ts";

const KEYS = 1_000_000, OPERATIONS = 10_000;
const EVENTS = 10_000;
const VALUE_SIZE = 100_000_000;

/** What the design wants of the page with a million keys is 200 ms; this only finds what grows with their number. */
const FOLDER_MS_MAX = 2000;
const HEAP_SIZE_MAX = 100_000_000;

/** More of everything than anybody wants to see. */
export async function much(trial: Trial): Promise<void> {
  const flags = [
    ...["--max-txn-ops", String(OPERATIONS), "--max-request-bytes", String(VALUE_SIZE + 1000)],
    ...["--max-buffered-bytes", String(10 * VALUE_SIZE)],
  ];
  const [{ url }] = await trial.startMembers([{ name: "large", flags }]);
  const etcd = connect(url);
  await crowd(etcd);
  for (let start = 0; start < KEYS; start += OPERATIONS) await putMany(etcd, "sessions/", start);
  const page = await trial.newPage();
  const home = `${url}/console/`;

  await trial.run("a folder of a million keys", async () => {
    await page.goto(`${home}#/keys`);
    const folderMs = await timeToOpen(page, "sessions/", "0000000");
    check(folderMs < FOLDER_MS_MAX, `it opens after ${folderMs} ms`);
    const { rowCount, medianMs, slowestMs } = await scroll(page);
    const heapSize = await heapOf(page);
    check(heapSize < HEAP_SIZE_MAX, `the page holds ${heapSize} bytes`);
    return `open after ${folderMs} ms; while ${rowCount} rows pass, a frame takes ${medianMs} ms, the slowest ${slowestMs} ms; ${
      Math.round(heapSize / 1e6)
    } MB in the tab`;
  });

  await trial.run("ten thousand events at once", async () => {
    await page.goto(`${home}#/watch?prefix=events/`);
    await sees(page, "No events yet");
    const frames = framesDuring(page, () => sees(page, "The last 1,000 of 10,000"));
    for (let start = 0; start < EVENTS; start += 1000) await putMany(etcd, "events/", start, 1000);
    const { medianMs, slowestMs } = await frames;
    return `a frame takes ${medianMs} ms, the slowest ${slowestMs} ms`;
  });

  await trial.run("a value of 100 MB", async () => {
    await etcd.put("large", new Uint8Array(VALUE_SIZE).fill(0x61));
    await page.goto(`${home}#/keys?key=large`);
    await sees(page, "This value is 100 MB");
    const startMs = performance.now();
    await page.getByRole("button", { name: "Load it" }).click();
    await sees(page, /^The first .* Download it to see the rest\.$/);
    const tookMs = Math.round(performance.now() - startMs);
    const saved = page.waitForEvent("download");
    await page.getByRole("button", { name: "Download" }).click();
    check(statSync(await (await saved).path()).size === VALUE_SIZE, "the download is not whole");
    return `its beginning is there after ${tookMs} ms`;
  });

  for (const [name, hash] of Object.entries(CROWDED)) {
    await trial.run(`${name} with too much to show`, async () => {
      await page.goto(home + hash);
      await page.locator(".row, td").first().waitFor();
      await trial.look(page, `${name}-much`);
    });
  }
}

const LONG = `${"a-name-that-somebody-has-made-up-at-night-".repeat(6)}end`;

const CROWDED: Readonly<Record<string, string>> = {
  keys: `#/keys?key=crowd/${LONG}/${LONG}`,
  history: `#/history?key=crowd/changed`,
  leases: "#/leases",
  access: `#/access?user=${LONG}`,
  space: "#/space?prefix=crowd/",
};

async function crowd(etcd: Client): Promise<void> {
  await etcd.put(`crowd/${LONG}/${LONG}`, JSON.stringify({ [LONG]: Array.from({ length: 50 }, (_, index) => index) }));
  for (let change = 0; change < 300; change++) await etcd.put("crowd/changed", `${"line\n".repeat(40)}${change}`);
  for (let index = 0; index < 200; index++) await etcd.put(`crowd/folder-${index}/key`, "x".repeat(index * 20));
  for (let index = 0; index < 300; index++) await etcd.call(Lease.grant, { TTL: BigInt(1000 + 60 * index) });
  await etcd.call(Auth.userAdd, { name: LONG, options: { no_password: true } });
  for (let index = 0; index < 40; index++) {
    const name = `role-${index}`;
    await etcd.call(Auth.roleAdd, { name });
    await etcd.call(Auth.roleGrantPermission, { name, perm: { permType: 2, key: utf8(`crowd/${index}/${LONG}`) } });
    await etcd.call(Auth.userGrantRole, { user: LONG, role: name });
  }
}

async function putMany(etcd: Client, folder: string, start: number, count = OPERATIONS): Promise<void> {
  const key = (index: number) => utf8(`${folder}${String(index).padStart(7, "0")}`);
  await etcd.call(KV.txn, {
    success: Array.from({ length: count }, (_, index) => ({ request_put: { key: key(start + index), value: key(0) } })),
  });
}

/** Milliseconds from the click on a folder until its first key is on the page. */
function timeToOpen(page: Page, folder: string, first: string): Promise<number> {
  return page.locator(".row", { hasText: folder }).evaluate((row: HTMLElement, first) => {
    const startMs = performance.now();
    row.click();
    return new Promise<number>((resolve) => {
      const look = () => {
        const isThere = [...document.querySelectorAll(".row")].some((other) => other.textContent!.startsWith(first));
        if (isThere) resolve(Math.round(performance.now() - startMs));
        else requestAnimationFrame(look);
      };
      look();
    });
  }, first);
}

interface Frames {
  readonly medianMs: number;
  readonly slowestMs: number;
}

/** As a hand on a wheel does it, for some seconds, through as many pages of the folder as come. */
async function scroll(page: Page): Promise<Frames & { readonly rowCount: number }> {
  const list = page.getByRole("tree");
  const scrolled = list.evaluate((element) =>
    new Promise<number>((resolve) => {
      const untilMs = performance.now() + 4000;
      const step = () => {
        element.scrollTop += 400;
        if (performance.now() < untilMs) requestAnimationFrame(step);
        else resolve(Math.round(element.scrollTop / 28));
      };
      step();
    })
  );
  const frames = await framesDuring(page, () => scrolled);
  return { ...frames, rowCount: await scrolled };
}

/** How long the page takes from one frame to the next, until `action` is over. */
async function framesDuring(page: Page, action: () => Promise<unknown>): Promise<Frames> {
  const state = await page.evaluateHandle(() => {
    const state = { times: [] as number[], isOver: false };
    let beforeMs = performance.now();
    const step = (nowMs: number) => {
      state.times.push(nowMs - beforeMs);
      beforeMs = nowMs;
      if (!state.isOver) requestAnimationFrame(step);
    };
    requestAnimationFrame(step);
    return state;
  });
  await action();
  const times = await state.evaluate((state) => {
    state.isOver = true;
    return state.times.sort((a, b) => a - b);
  });
  return { medianMs: Math.round(times[times.length >> 1]), slowestMs: Math.round(times.at(-1)!) };
}

/** Bytes that the page's scripts hold, once everything else was collected. */
async function heapOf(page: Page): Promise<number> {
  const session = await page.context().newCDPSession(page);
  await session.send("HeapProfiler.collectGarbage");
  const { usedSize } = await session.send("Runtime.getHeapUsage");
  await session.detach();
  return usedSize;
}
