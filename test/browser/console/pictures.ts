/**
 * `npm run generate:pictures` takes the manual's pictures of the console, from a healthy cluster with sample data.
 *
 * It uses Chromium, and needs the ports 2379 and 2380. Look at the result, since a slow disk adds a warning to the
 * overview.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { putDemoData } from "../../../src/cli/playground/demo_data.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import type { Cluster } from "../../interop/cluster/cluster.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";
import { withConsole } from "./served.ts";
import { check, launchChromium, sees, Trial } from "./trial.ts";

const KEY = "app/settings.json";
const WIDTH = 1200;
/** A screen has loaded once it shows its `text`. */
const PICTURES = [
  { name: "keys", query: `?key=${KEY}`, text: '"burst"', height: 570 },
  { name: "history", query: `?key=${KEY}`, text: '"burst"', height: 570 },
  { name: "overview", query: "", text: /^Healthy: 3 of 3/, height: 760 },
];

const trial = await Trial.start(await launchChromium(""));
try {
  const cluster = await startCluster();
  await fill(cluster);
  const flags = ["--endpoints", cluster.members.map(({ url }) => url).join(), "--secret-file", cluster.secretFile];
  await withConsole(trial.newDirectory(), flags, async (link) => {
    const page = await trial.newPage();
    await page.goto(link);
    await sees(page, /^Healthy/);
    for (const { name, query, text, height } of PICTURES) {
      await page.setViewportSize({ width: WIDTH, height });
      await page.goto(new URL(`#/${name}${query}`, link).href);
      await page.reload();
      await sees(page, text);
      await save(page, name, height);
    }
  });
  check(trial.failures.length === 0, trial.failures.join("\n"));
} finally {
  await trial.end();
}

/** The members follow the production checklist, so that the console shows no warning. They take the default ports. */
function startCluster(): Promise<Cluster> {
  const plans = [1, 2, 3].map((n) => ({
    name: `db${n}`,
    endpoint: `127.0.0.${n}:2379`,
    peerAddress: `127.0.0.${n}:2380`,
  }));
  const flags = ["--quota-auto-compaction", `--backup-to=file://${trial.newDirectory()}`, "--backup-interval=1s"];
  return trial.startCluster(plans, { bootstrap: "self-managed", tls: "secret", flags });
}

async function fill(cluster: Cluster): Promise<void> {
  await cluster.issue("root", "certs");
  const [ca, cert, key] = ["ca.crt", "root.crt", "root.key"].map((name) =>
    readFileSync(cluster.path("certs", name), "utf8")
  );
  await using etcd = connect(cluster.members[0].url, { tls: { ca, cert, key } });
  await putDemoData(etcd);
  // The first syncs of a new member are slow. Without many more, the console would warn of their p99 latency.
  for (let visits = 1; visits <= 1500; visits++) await etcd.put("app/visits", `${visits}`);
  const settings = JSON.parse((await etcd.get(KEY))!.text());
  for (const requests of [250, 800]) {
    await etcd.put(KEY, JSON.stringify({ ...settings, limits: { requests, burst: requests / 5 } }));
  }
}

/** Chromium encodes the WebP itself, at a scale that stays sharp on dense displays. */
async function save(page: Page, name: string, height: number): Promise<void> {
  // Transitions, and the parts of a screen that load separately, need a moment.
  await page.waitForTimeout(1500);
  const session = await page.context().newCDPSession(page);
  const clip = { x: 0, y: 0, width: WIDTH, height, scale: 1.5 };
  const { data } = await session.send("Page.captureScreenshot", { format: "webp", quality: 80, clip });
  writeFileSync(join(PROJECT_DIRECTORY, `docs/console-${name}.webp`), data, "base64");
}
