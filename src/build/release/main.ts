/**
 * `npm run release` builds the downloads for Linux, macOS and Windows in dist/release, all on one Linux machine for
 * x64.
 * `npm run release -- --check` builds them again in a second checkout, and checks that every byte is the same.
 * `--only linux-x64` limits the build to one system, or to several that are separated by commas.
 *
 * docs/install.md describes the prerequisites, the files and how they were tested. In reading order: `runtimes` fetches
 * Bun for each system, `../executable` puts the program into it, `mac_signature` signs it, `contents` says what is
 * inside, `archive`, `packages`, `image` and `npm` wrap it, and `chart` packs the Helm chart.
 */

import { $ } from "bun";
import { copyFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { buildExecutable, readCommit } from "../executable.ts";
import { compress, packFolder, packZip } from "./archive.ts";
import { makeChart } from "./chart.ts";
import { billOfMaterials, findParts, licenceTexts } from "./contents.ts";
import { imagePackages, makeImages } from "./image.ts";
import { signForMac } from "./mac_signature.ts";
import { makeClientPackage, makeNpmPackage, makeNpxPackage } from "./npm.ts";
import { makePackages } from "./packages.ts";
import { buildOptionsFor, fetchRuntime, TARGETS } from "./runtimes.ts";

const OUTPUT = "dist/release";
const CHECKSUMS = "SHA256SUMS";

process.chdir(join(import.meta.dirname, "../../.."));
// Use a fixed umask, because the modes of the created files end up in the release archives.
process.umask(0o022);
const { values } = parseArgs({ options: { check: { type: "boolean", default: false }, only: { type: "string" } } });
const only = values.only?.split(",") ?? TARGETS.map(({ name }) => name);
const unknown = only.find((name) => !TARGETS.some((target) => target.name === name));
if (unknown !== undefined) throw new Error(`nothing is made for ${unknown}`);
if (values.check) await checkRelease();
else await makeRelease();

async function makeRelease(): Promise<void> {
  const commit = await readCommit();
  if (commit === undefined) throw new Error("a release is made of a commit, and there is no git repository here");
  // The results of the checks change while they run, and are no input of the build.
  const changes = await $`git status --porcelain -- ":(exclude).ci/results"`.text();
  if (changes !== "") throw new Error(`a release is made of a commit: commit these changes, or undo them:\n${changes}`);
  // The only time in the files is the commit's.
  const date = new Date(Number(await $`git log -1 --format=%ct`.text()) * 1000);
  const { version } = JSON.parse(await readFile("package.json", "utf8"));

  await rm(OUTPUT, { recursive: true, force: true });
  await mkdir(OUTPUT, { recursive: true });
  const parts = await findParts();
  await writeFile(join(OUTPUT, `keelson-${version}.cdx.json`), billOfMaterials(version, date, parts));
  const licences = await licenceTexts(parts);

  for (const target of TARGETS.filter(({ name }) => only.includes(name))) {
    const name = `keelson-${version}-${target.name}`;
    const folder = join(OUTPUT, name);
    const { os } = target.npm;
    const executable = join(folder, os === "win32" ? "keelson.exe" : "keelson");
    await mkdir(folder);
    await buildExecutable(await fetchRuntime(target.runtime), executable, { ...await buildOptionsFor(target), commit });
    if (os === "darwin") await writeFile(executable, signForMac(await readFile(executable)));
    await copyFile("LICENSE", join(folder, "LICENSE"));
    await writeFile(join(folder, "THIRD-PARTY-LICENSES.md"), licences);
    if (os === "win32") await packZip(OUTPUT, name, `${folder}.zip`, date);
    else await compress(await packFolder(OUTPUT, name, `${folder}.tar`, date));
    await makeNpmPackage(folder, OUTPUT, version, target, date);
    if (target.debian !== undefined) {
      await makePackages(folder, OUTPUT, version, target.debian, date);
      const packages = `${folder}.debs`;
      await mkdir(packages);
      await $`apt-get download -qq ${imagePackages(target.debian)}`.cwd(packages).quiet();
      await makeImages(folder, packages, OUTPUT, version, target.debian, date);
      await rm(packages, { recursive: true });
    }
    await rm(folder, { recursive: true });
    console.log(`${OUTPUT}: ${target.name} is made`);
  }
  await makeNpxPackage(OUTPUT, version, date);
  await makeClientPackage(OUTPUT, version, date);
  await makeChart(OUTPUT, version, date);
  await writeChecksums();
}

/** Writes the checksum file, and signs it if KEELSON_SIGNING_KEY names the file of an SSH key. */
async function writeChecksums(): Promise<void> {
  const names = (await readdir(OUTPUT)).sort();
  const sums = await $`sha256sum ${names}`.cwd(OUTPUT).text();
  const path = join(OUTPUT, CHECKSUMS);
  await writeFile(path, sums);
  console.log(sums.trimEnd());
  const key = process.env.KEELSON_SIGNING_KEY;
  if (key !== undefined) await $`ssh-keygen -q -Y sign -f ${key} -n file ${path}`;
  else console.log(`${CHECKSUMS} is not signed: KEELSON_SIGNING_KEY names no key`);
}

async function checkRelease(): Promise<void> {
  const first = await readFile(join(OUTPUT, CHECKSUMS), "utf8").catch(() => {
    throw new Error(`${OUTPUT} has no release to compare with: run "npm run release" first`);
  });
  const folder = await mkdtemp(join(tmpdir(), "keelson-release-"));
  try {
    await $`git clone --quiet . ${folder}`;
    await $`npm ci && npm run release -- --only ${only.join()}`.cwd(folder);
    const lines = (await readFile(join(folder, OUTPUT, CHECKSUMS), "utf8")).trimEnd().split("\n");
    const different = lines.filter((line) => !first.includes(`${line}\n`));
    if (different.length > 0) throw new Error(`the second build made other files:\n${different.join("\n")}`);
    console.log(`both builds are equal: ${lines.length} files`);
  } finally {
    await rm(folder, { recursive: true });
  }
}
