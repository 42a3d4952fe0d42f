import type { Page } from "playwright-core";
import { type Client, connect } from "../../../src/client/mod.ts";
import { fill } from "./data.ts";
import { showsNoError, Traffic } from "./person.ts";
import { SCREENS } from "./screens.ts";
import { check, sees, type Trial } from "./trial.ts";

/** Uses each screen by mouse and by keys alone, while a client writes, and restarts the member under it. */
export async function useEveryScreen(trial: Trial, isWanted: (name: string) => boolean): Promise<void> {
  const screens = SCREENS.filter(({ name }) => isWanted(name));
  if (screens.length === 0) return;
  const flags = [
    // This flag makes every request count as slow.
    ...["--warning-unary-request-duration", "1us"],
    ...["--backup-to", `file://${trial.newDirectory()}`, "--backup-interval", "1s"],
  ];
  const [member] = await trial.startMembers([{ name: "console-1", flags }]);
  const { url } = member;
  const etcd = connect(url);
  await fill(etcd);
  await using traffic = new Traffic(etcd, (count) => `busy/${count % 20}`);
  const page = await trial.newPage();
  const home = `${url}/console/`;
  // The measurement needs Chromium's debugger.
  if (trial.browser.browserType().name() === "chromium") {
    await trial.run("the first screen", () => firstScreen(page, home));
  }
  const visit = { ...visitOf(page, etcd), look: (name: string) => trial.look(page, name) };
  for (const { name, hash, mouse, keys } of screens) {
    await trial.run(`${name} by mouse`, async () => {
      await page.goto(`${home}#/${name}`);
      await mouse(visit);
    });
    await trial.run(`${name}, as it looks`, async () => {
      await page.goto(`${home}${hash}`);
      await trial.look(page, name);
    });
    await trial.run(`${name} recovers from a restart`, async () => {
      await member.stop("SIGTERM");
      await page.locator(".bar.bad").getByText(/\. What is shown may be out of date\.$/).waitFor();
      member.spawn();
      await traffic.writes(2);
      await showsNoError(page);
    });
    await trial.run(`${name} by keys`, async () => {
      await page.goto(`${home}#/overview`);
      await page.getByRole("heading", { level: 1, name: "Overview" }).waitFor();
      await keys(visit);
    });
  }
}

/** Resolves to the cost of the first screen, as the browser measures it. */
async function firstScreen(page: Page, url: string): Promise<string> {
  // A warm-up, so that the server's work for the very first request is not measured.
  await page.goto(url);
  await page.goto("about:blank");
  const session = await page.context().newCDPSession(page);
  await session.send("Network.enable");
  await session.send("Network.setCacheDisabled", { cacheDisabled: true });
  let size = 0;
  session.on("Network.loadingFinished", ({ encodedDataLength }) => size += encodedDataLength);
  const startMs = performance.now();
  await page.goto(url);
  await sees(page, /^Healthy/);
  const tookMs = performance.now() - startMs;
  await session.detach();
  return `${(size / 1000).toFixed(1)} KB, and after ${Math.round(tookMs)} ms the state of the cluster is there`;
}

function visitOf(page: Page, etcd: Client) {
  return { page, etcd, check, sees: (text: string | RegExp) => sees(page, text) };
}
