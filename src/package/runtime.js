/**
 * How the npm package runs Keelson: on the Bun that it depends on. The files of this folder are JavaScript because
 * Node.js runs them as they are, also where the package manager runs no build step.
 */

import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";

/** The package's folder. This file is two levels below it, and so is the bundle that includes it (dist/testing). */
export const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** The server with its bytecode, which starts in half the time of the sources (build/package). */
export const SERVER_BUNDLE = "dist/server/main.cjs";

/**
 * Bun obeys these, for example by preloading code. The executable ignores them (build/runtime), and so must the
 * package.
 */
const BUN_VARIABLES = /^BUN_(?:OPTIONS$|INSPECT)/;

/**
 * Whether this Linux uses musl instead of glibc. Older versions of npm install the packages for both.
 *
 * @returns {boolean}
 */
export function isMusl() {
  return ["x86_64", "aarch64"].some((cpu) => existsSync(`/lib/ld-musl-${cpu}.so.1`)) &&
    !["/lib64/ld-linux-x86-64.so.2", "/lib/ld-linux-aarch64.so.1"].some((loader) => existsSync(loader));
}

/**
 * The path of Bun's executable. Throws an Error if it is not installed.
 *
 * @returns {string}
 */
export function findBun() {
  const { resolve } = createRequire(join(ROOT, "package.json"));
  const isWindows = process.platform === "win32";
  const system = `${isWindows ? "windows" : process.platform}-${process.arch === "arm64" ? "aarch64" : process.arch}`;
  const name = `@oven/bun-${system}${isMusl() ? "-musl" : ""}`;
  // Where the package `bun` is installed too, its install script moves the executable into that package.
  for (const path of [`${name}/bin/${isWindows ? "bun.exe" : "bun"}`, "bun/bin/bun.exe"]) {
    try {
      return resolve(path);
    } catch {
      // Try the next location.
    }
  }
  throw new Error(
    `the optional dependency ${name} is not installed: reinstall keelson without --omit=optional ` +
      "(supported: Linux and macOS on x64 and arm64, Windows on x64)",
  );
}

/**
 * The program and leading arguments that run `keelson`, and the environment to run it in. Throws as `findBun` does.
 *
 * @returns {{ command: string[], environment: Record<string, string | undefined> }}
 */
export function keelsonCommand() {
  const bundle = join(ROOT, SERVER_BUNDLE);
  // In a checkout the sources may be newer than the bundle.
  const isBundled = existsSync(bundle) && !existsSync(join(ROOT, ".git"));
  // The working directory's .env and bunfig.toml belong to the user's project.
  const isolation = ["--no-env-file", "--no-install", `--config=${join(ROOT, "src/package/bunfig.toml")}`];
  return {
    command: [findBun(), ...isolation, isBundled ? bundle : join(ROOT, "src/main.ts")],
    environment: Object.fromEntries(Object.entries(process.env).filter(([name]) => !BUN_VARIABLES.test(name))),
  };
}
