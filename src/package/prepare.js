/**
 * npm's `prepare` script: builds what the package ships in dist, for `npm pack` and for installs from git or a path.
 */

import { spawnSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { findBun, ROOT } from "./runtime.js";

const { env } = process;

/** To install from git, npm runs `npm install` in a temporary clone and then packs it. Both run this script. */
const isInstallingInClone = env["_PACOTE_NO_PREPARE_"] !== undefined && env["INIT_CWD"] !== undefined &&
  realpathSync(env["INIT_CWD"]) === realpathSync(ROOT);

/** `npm ci` sets up a checkout, which runs from the sources. */
if (env["npm_command"] !== "ci" && !isInstallingInClone) {
  if (env["npm_config_global"] === "true") unlinkTemporaryClone();
  if (!existsSync(join(ROOT, "node_modules/typescript"))) {
    run("npm", ["ci", "--global=false", "--location=project", "--include=dev", "--dry-run=false", "--loglevel=error"]);
  }
  run(findBun(), ["src/build/client.ts"]);
  run(findBun(), ["src/build/package.ts"]);
}

/**
 * With --global, npm's `npm install` in the clone is global too. It installs no dependencies there, and replaces the
 * folder that the package is about to be unpacked into with a link to the clone, which npm then deletes. This restores
 * the folder.
 *
 * Dependencies that npm had unpacked there meanwhile would be lost. That is why package.json has `bundleDependencies`:
 * npm unpacks such a package before its dependencies, not together with them. It names a development dependency, so
 * nothing is bundled.
 *
 * @returns {void}
 */
function unlinkTemporaryClone() {
  const prefix = env["npm_config_global_prefix"];
  if (prefix === undefined || !/[/\\]git-clone\w+[/\\]?$/.test(ROOT)) return;
  const target = join(prefix, process.platform === "win32" ? "" : "lib", "node_modules/keelson");
  if (!existsSync(target) || !lstatSync(target).isSymbolicLink() || realpathSync(target) !== realpathSync(ROOT)) return;
  unlinkSync(target);
  mkdirSync(target);
}

/**
 * Ends this process if the program fails. Its output goes to standard error, because scripts read the output of
 * `npm pack`.
 *
 * @param {string} program
 * @param {readonly string[]} args
 * @returns {void}
 */
function run(program, args) {
  const shell = process.platform === "win32" && program === "npm";
  const { status, error } = spawnSync(program, args, { cwd: ROOT, stdio: ["ignore", 2, 2], shell });
  if (error !== undefined) throw error;
  if (status !== 0) process.exit(status ?? 1);
}
