/** Headless browsers that open one page and contact nothing else, and the scripts of such pages. */

import { execFileSync, spawn, spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { fromDebian, type InstalledProgram } from "../runner/mod.ts";
import { findBrowser } from "./find_browser.ts";

export interface Browser {
  readonly name: string;
  /** `profile` is a new directory. Returns a function that ends the browser. With `caFile`, it verifies certificates, and trusts that CA. */
  open(profile: string, url: string, caFile?: string): () => void;
}

export const CHROMIUM: Browser = {
  name: "Chromium",
  open(profile, url, caFile) {
    if (caFile !== undefined) trust(join(profile, ".pki/nssdb"), caFile);
    return launch(findBrowser("CHROMIUM"), [
      ...["--headless", "--disable-gpu", "--disable-quic", "--no-first-run"],
      ...process.getuid?.() === 0 ? ["--no-sandbox"] : [],
      ...["--disable-background-networking", "--disable-component-update", "--disable-sync"],
      ...caFile === undefined ? ["--ignore-certificate-errors"] : [],
      ...[`--user-data-dir=${profile}`, url],
    ], caFile === undefined ? {} : { HOME: profile });
  },
};

/** Firefox has no single switch for its background requests. With the last two settings it resolves no name but localhost. */
export const FIREFOX_SETTINGS = {
  "app.normandy.enabled": false,
  "app.update.enabled": false,
  "browser.newtabpage.enabled": false,
  "browser.region.network.url": "",
  "browser.safebrowsing.downloads.enabled": false,
  "browser.safebrowsing.malware.enabled": false,
  "browser.safebrowsing.phishing.enabled": false,
  "browser.search.update": false,
  "browser.startup.homepage_override.mstone": "ignore",
  "datareporting.healthreport.uploadEnabled": false,
  "datareporting.policy.dataSubmissionEnabled": false,
  "dom.push.connection.enabled": false,
  "extensions.getAddons.cache.enabled": false,
  "extensions.systemAddon.update.enabled": false,
  "extensions.update.enabled": false,
  "media.gmp-manager.updateEnabled": false,
  "network.captive-portal-service.enabled": false,
  "network.connectivity-service.enabled": false,
  "network.proxy.type": 0,
  "toolkit.telemetry.enabled": false,
  "network.trr.mode": 5,
  "network.dns.disabled": true,
};

export const FIREFOX: Browser = {
  name: "Firefox",
  open(profile, url, caFile) {
    mkdirSync(profile);
    if (caFile !== undefined) trust(profile, caFile);
    const lines = Object.entries(FIREFOX_SETTINGS).map(([name, value]) =>
      `user_pref("${name}", ${JSON.stringify(value)});`
    );
    writeFileSync(join(profile, "user.js"), lines.join("\n"));
    return launch(findBrowser("FIREFOX"), ["--headless", "--no-remote", "--profile", profile, url], { HOME: profile });
  },
};

/** Must be provided before a browser is opened with a CA. */
export const CERTUTIL: InstalledProgram = fromDebian("libnss3-tools", "certutil");

/** Creates an NSS database, in which both browsers look for the user's CAs. */
function trust(directory: string, caFile: string): void {
  mkdirSync(directory, { recursive: true });
  execFileSync(CERTUTIL.path, ["-d", `sql:${directory}`, "-N", "--empty-password"]);
  execFileSync(CERTUTIL.path, ["-d", `sql:${directory}`, "-A", "-n", "test", "-t", "C,,", "-i", caFile]);
}

function launch(program: string, args: readonly string[], environment = {}): () => void {
  const browser = spawn(program, args, { stdio: "ignore", detached: true, env: { ...process.env, ...environment } });
  // The browser's own children end with its process group.
  return () => void (browser.exitCode === null && process.kill(-browser.pid!, "SIGKILL"));
}

/** A module of the repository and all that it imports, as a script for a page. */
export function scriptOf(module: string): string {
  const args = ["build", join(import.meta.dirname, "../..", module), "--target", "browser"];
  const build = spawnSync(process.execPath, args, { encoding: "utf8", maxBuffer: Infinity });
  if (build.status !== 0) throw new Error(`cannot build the page: ${build.stderr}`);
  return build.stdout;
}
