/** What all checks of the console share: the browser, the members that they start, and a list of failures. */

import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import type { AxeResults, RunOptions } from "axe-core";
import {
  type Browser,
  type BrowserContext,
  type BrowserContextOptions,
  chromium,
  firefox,
  type Page,
} from "playwright-core";
import { Cluster, type ClusterOptions } from "../../interop/cluster/cluster.ts";
import { TemporaryHost } from "../../interop/cluster/host.ts";
import type { Member, MemberPlan } from "../../interop/cluster/member.ts";
import { builtExecutable } from "../../runner/mod.ts";
import { FIREFOX_SETTINGS } from "../browsers.ts";
import { findBrowser } from "../find_browser.ts";

const WAIT_MS = 30_000;
const AXE = readFileSync(new URL("../../../node_modules/axe-core/axe.min.js", import.meta.url), "utf8");
const WIDE = { width: 1280, height: 800 };
const NARROW = { width: 390, height: 780 };
const THEMES = ["light", "dark"] as const;
/** Firefox logs a connection that has failed as an error of the page, although the page handles it. */
const FIREFOX_NETWORK_LOG =
  /^(?:Firefox can.t establish a connection|The connection to ws|Cross-Origin Request Blocked)/;
const PICTURES = process.env["KEELSON_PICTURES"];

/** `names` maps host names for the browser, in the syntax of `--host-resolver-rules`. */
export function launchChromium(names: string): Promise<Browser> {
  return chromium.launch({ executablePath: findBrowser(), args: ["--no-sandbox", `--host-resolver-rules=${names}`] });
}

/**
 * The channel selects WebDriver BiDi, because Playwright's own protocol needs a patched Firefox. From 1.65 on, Playwright
 * sends a command that Firefox ESR 153 lacks.
 */
export function launchFirefox(): Promise<Browser> {
  const executablePath = findBrowser("FIREFOX");
  return firefox.launch({ channel: "moz-firefox", executablePath, firefoxUserPrefs: FIREFOX_SETTINGS });
}

export class Trial {
  readonly browser: Browser;
  readonly failures: string[] = [];
  passedCount = 0;
  /** Checks whose names do not match are skipped. */
  wanted = /^/;
  #host: TemporaryHost;
  /** What is being tried. */
  #current = "";

  private constructor(browser: Browser, host: TemporaryHost) {
    this.#host = host;
    this.browser = browser;
  }

  static async start(browser: Browser, executable = builtExecutable()): Promise<Trial> {
    return new Trial(browser, await TemporaryHost.create([executable]));
  }

  /** The command of the executable under test. */
  get subject(): readonly string[] {
    return this.#host.settings.subject;
  }

  /** Creates a directory that is removed at the end of the story. */
  newDirectory(): string {
    return mkdtempSync(join(this.#host.directory, "more-"));
  }

  /** Starts one cluster of all of them, and waits until each serves. */
  async startMembers(plans: readonly MemberPlan[]): Promise<Member[]> {
    return (await this.startCluster(plans, { flags: ["--log-level", "error"] })).members;
  }

  startCluster(plans: readonly MemberPlan[], options: ClusterOptions): Promise<Cluster> {
    return Cluster.start(this.#host, plans, options);
  }

  /** Each has cookies and a theme of its own. */
  newContext(options: BrowserContextOptions = {}): Promise<BrowserContext> {
    return this.browser.newContext({ viewport: WIDE, ...options });
  }

  async newPage(context?: BrowserContext): Promise<Page> {
    const page = await (context ?? await this.newContext()).newPage();
    page.setDefaultTimeout(WAIT_MS);
    this.#listen(page);
    return page;
  }

  /** Records anything that a page must never cause as a failure of the current check. */
  #listen(page: Page): void {
    page.on("dialog", (dialog) => {
      if (dialog.type() === "beforeunload") return void dialog.accept();
      this.failures.push(`${this.#current}: a script has run: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on("pageerror", (error) => {
      if (!FIREFOX_NETWORK_LOG.test(error.message)) this.failures.push(`${this.#current}: ${error.stack ?? error}`);
    });
    page.on("console", (message) => {
      const { url, lineNumber, columnNumber } = message.location();
      if (!/Content Security Policy|TrustedHTML|TrustedScript/i.test(message.text())) return;
      this.failures.push(
        `${this.#current}: against the policy, at ${url}:${lineNumber}:${columnNumber}: ${message.text()}`,
      );
    });
  }

  /** `action` may resolve to measurements, which are printed. */
  async run(name: string, action: () => Promise<string | void>): Promise<void> {
    if (!this.wanted.test(name)) return;
    const startMs = performance.now();
    const before = this.failures.length;
    this.#current = name;
    const told = await action().catch((error: Error) => void this.failures.push(`${name}: ${error.stack ?? error}`));
    const isGood = this.failures.length === before;
    if (isGood) this.passedCount++;
    const figures = told === undefined ? "" : `: ${told}`;
    console.log(`${isGood ? "ok    " : "FAILED"} ${name}${figures} (${Math.round(performance.now() - startMs)} ms)`);
    if (!isGood) console.log(this.failures[before].split("\n    at ")[0]);
  }

  /** Runs the accessibility checks of `axe` in both themes. */
  async look(page: Page, name: string): Promise<void> {
    for (const colorScheme of THEMES) {
      await page.emulateMedia({ colorScheme });
      // The colors change with a transition.
      await page.waitForTimeout(100);
      if (PICTURES) await page.screenshot({ path: join(PICTURES, `${name}-${colorScheme}.png`) });
      // The themes differ only in their colours.
      const found = await findings(page, colorScheme === THEMES[0] ? {} : { runOnly: ["color-contrast"] });
      this.failures.push(...found.map((finding) => `${name}, ${colorScheme}: ${finding}`));
    }
    if (!PICTURES) return;
    await page.setViewportSize(NARROW);
    await page.screenshot({ path: join(PICTURES, `${name}-narrow.png`) });
    await page.setViewportSize(WIDE);
  }

  /** Closes all pages and stops all members, which would take CPU time from the next story. */
  async clear(): Promise<void> {
    for (const context of this.browser.contexts()) await context.close();
    await this.#host.close();
    // One host has too few ports for all stories.
    this.#host = await TemporaryHost.create(this.#host.settings.subject);
  }

  async end(): Promise<void> {
    await this.clear();
    await this.browser.close();
    await this.#host.close();
  }
}

/** Findings of `axe`, each with the element that it is about. */
async function findings(page: Page, options: RunOptions): Promise<string[]> {
  // The page's content security policy forbids the test's scripts, so this one is injected through the debugger.
  if (!await page.evaluate(() => "axe" in globalThis)) await page.evaluate(AXE);
  const violations = await page.evaluate(async (options) => {
    for (const animation of document.getAnimations()) if (animation instanceof CSSTransition) animation.finish();
    const { axe } = globalThis as unknown as { axe: { run(options: RunOptions): Promise<AxeResults> } };
    return (await axe.run({ ...options, resultTypes: ["violations"] })).violations;
  }, options);
  return violations.flatMap(({ id, help, nodes }) => nodes.map(({ html }) => `${id}: ${help}: ${html.slice(0, 200)}`));
}

export function check(condition: boolean, what: string): asserts condition {
  if (!condition) throw new Error(what);
}

/** Waits until the console takes a second press of the same button for a new decision. */
export function pause(page: Page): Promise<void> {
  return page.waitForTimeout(600);
}

/** Waits for a text on the page. */
export function sees(page: Page, text: string | RegExp): Promise<void> {
  return page.getByText(text).first().waitFor();
}
