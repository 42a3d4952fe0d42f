/**
 * Builds the .deb (Debian, Ubuntu) and .rpm (Fedora, RHEL, SUSE) packages, with a systemd service. They are made by
 * nfpm. Tools that build packages from a source tree strip executables, and a stripped one is plain Bun.
 */

import { $ } from "bun";
import { existsSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import process from "node:process";
import { manualPages } from "../reference/mod.ts";
import { compress } from "./archive.ts";

const NFPM = "v2.48.0";
/** Where shells look for completions; zsh looks elsewhere on each family of systems. */
const COMPLETIONS = [
  { shell: "bash", destination: "/usr/share/bash-completion/completions/keelson" },
  { shell: "fish", destination: "/usr/share/fish/vendor_completions.d/keelson.fish" },
  { shell: "zsh", destination: "/usr/share/zsh/vendor-completions/_keelson", packager: "deb" },
  { shell: "zsh", destination: "/usr/share/zsh/site-functions/_keelson", packager: "rpm" },
];

/** Writes the .deb and .rpm packages of one architecture to `output`. `folder` has the executable and the licences. */
export async function makePackages(
  folder: string,
  output: string,
  version: string,
  architecture: string,
  date: Date,
): Promise<void> {
  const nfpm = await buildNfpm();
  const work = `${folder}.packages`;
  await mkdir(work);
  const completions: object[] = [];
  for (const { shell, destination, packager } of COMPLETIONS) {
    const file = join(work, shell);
    await writeFile(file, await $`${process.execPath} src/main.ts completion ${shell}`.text());
    completions.push({ ...entry(file, destination), packager });
  }
  const manual: object[] = [];
  for (const { name, text } of manualPages()) {
    const file = join(work, name);
    await writeFile(file, text);
    await compress(file);
    manual.push(entry(`${file}.gz`, `/usr/share/man/man1/${name}.gz`));
  }
  const settings = {
    name: "keelson",
    arch: architecture,
    version,
    section: "database",
    priority: "optional",
    maintainer: "The Keelson authors",
    description: "etcd 3.7 in one executable: a distributed, strongly consistent key-value store",
    license: "Apache-2.0",
    mtime: date.toISOString(),
    contents: [
      entry(join(folder, "keelson"), "/usr/bin/keelson", 0o755),
      entry("deploy/keelson.service", "/usr/lib/systemd/system/keelson.service"),
      { ...entry("deploy/keelson.yaml", "/etc/keelson/keelson.yaml"), type: "config|noreplace" },
      entry(join(folder, "LICENSE"), "/usr/share/doc/keelson/copyright"),
      entry(join(folder, "THIRD-PARTY-LICENSES.md"), "/usr/share/doc/keelson/THIRD-PARTY-LICENSES.md"),
      ...completions,
      ...manual,
    ],
    scripts: { postinstall: "src/build/release/after_install.sh", preremove: "src/build/release/before_remove.sh" },
    overrides: { deb: { depends: ["libc6", "passwd"] }, rpm: { depends: ["glibc", "shadow-utils"] } },
    rpm: { buildhost: "localhost" },
  };
  // JSON is valid YAML.
  const file = join(work, "nfpm.yaml");
  await writeFile(file, JSON.stringify(settings));
  const env = { ...process.env, SOURCE_DATE_EPOCH: String(date.getTime() / 1000) };
  for (const packager of ["deb", "rpm"]) {
    await $`${nfpm} package --config ${file} --packager ${packager} --target ${output}`.env(env).quiet();
  }
  await rm(work, { recursive: true });
}

function entry(source: string, destination: string, mode = 0o644): object {
  return { src: resolve(source), dst: destination, file_info: { mode } };
}

/** Builds nfpm with Go. That takes some minutes, so the result is cached. */
async function buildNfpm(): Promise<string> {
  const folder = resolve(".cache/release", `nfpm-${NFPM}`);
  const path = join(folder, "nfpm");
  if (!existsSync(path)) {
    await $`go install github.com/goreleaser/nfpm/v2/cmd/nfpm@${NFPM}`.env({ ...process.env, GOBIN: folder });
  }
  return path;
}
