/**
 * Packages for npm: one with the executable for each system, and one that depends on all of them, of which npm installs
 * only the one for the machine. So nothing is downloaded by a script, and `npx @keelson/server` also works without a
 * network once npm has the packages. The name `keelson` is that of the client, which must not bring an executable
 * along.
 */

import { $ } from "bun";
import { copyFile, mkdir, readdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import process from "node:process";
import { compress, packFolder } from "./archive.ts";
import { type Platform, TARGETS } from "./runtimes.ts";

const SCOPE = "@keelson";
const LICENCE = "LICENSE";
const LAUNCHER = "launcher.js";

/** Writes the npm package of one platform's executable to `output`. `folder` has the executable and the licences. */
export async function makeNpmPackage(
  folder: string,
  output: string,
  version: string,
  target: Platform,
  date: Date,
): Promise<void> {
  const { os, cpu, libc } = target.npm;
  await pack(output, `server-${target.name}`, version, date, {
    description: `The executable of ${SCOPE}/server for ${target.name}`,
    os: [os],
    cpu: [cpu],
    ...libc === undefined ? {} : { libc: [libc] },
    // Otherwise Yarn would keep the package in an archive, from which the executable cannot be run.
    preferUnplugged: true,
  }, async (contents) => {
    for (const name of await readdir(folder)) await copyFile(join(folder, name), join(contents, name));
  });
}

/** Packs `@keelson/server`, the package that users install. It depends on the packages of all platforms. */
export async function makeNpxPackage(output: string, version: string, date: Date): Promise<void> {
  const names = TARGETS.map(({ name }) => `${SCOPE}/server-${name}`);
  await pack(output, "server", version, date, {
    description: "etcd 3.7 in one executable: a distributed, strongly consistent key-value store",
    bin: { keelson: LAUNCHER },
    optionalDependencies: Object.fromEntries(names.map((name) => [name, version])),
  }, async (contents) => {
    await copyFile(LICENCE, join(contents, LICENCE));
    await writeLauncher(join(contents, LAUNCHER));
  });
}

/** The client alone, without dependencies. Its name is `keelson`, so imports are the same as with the whole package. */
export async function makeClientPackage(output: string, version: string, date: Date): Promise<void> {
  await pack(output, "client", version, date, undefined, async (contents) => {
    await $`${process.execPath} ${join(import.meta.dirname, "../client.ts")} ${contents}`.quiet();
  });
}

/** Bundles the launcher for Node.js, which every user of `npx` has. */
export async function writeLauncher(path: string): Promise<void> {
  const { outputs } = await Bun.build({ entrypoints: [join(import.meta.dirname, "launcher.ts")], target: "node" });
  await writeFile(path, `#!/usr/bin/env node\n${await outputs[0]!.text()}`, { mode: 0o755 });
}

/**
 * Writes an npm tarball to `output`, with the files that `fill` puts into the given folder. Its package.json is made
 * from `manifest`; without one, `fill` must write that file too.
 */
async function pack(
  output: string,
  name: string,
  version: string,
  date: Date,
  manifest: object | undefined,
  fill: (contents: string) => Promise<void>,
): Promise<void> {
  const work = join(output, "npm");
  const contents = join(work, "package");
  await mkdir(contents, { recursive: true });
  await fill(contents);
  const common = { name: `${SCOPE}/${name}`, version, license: "Apache-2.0", type: "module" };
  if (manifest !== undefined) {
    await writeFile(join(contents, "package.json"), `${JSON.stringify({ ...common, ...manifest }, undefined, 2)}\n`);
  }
  const archive = await packFolder(work, "package", join(work, "archive.tar"), date);
  await compress(archive);
  await rename(`${archive}.gz`, join(output, `keelson-${name}-${version}.tgz`));
  await rm(work, { recursive: true });
}
