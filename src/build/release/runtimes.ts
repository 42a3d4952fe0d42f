/** Bun and the library for CRC-32C for the systems that a release is made for, from the npm registry. */

import { $ } from "bun";
import { hash } from "node:crypto";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { CRC32C_PACKAGE, crc32cSystem } from "../crc32c_library.ts";
import type { BuildOptions } from "../executable.ts";

export interface Platform {
  /** Bun's name for the target, which also appears in the release's file names. */
  readonly name: string;
  /** The npm package of Bun for this target. The x64 packages also run on CPUs without AVX2. */
  readonly runtime: string;
  /** Debian's name of the architecture; undefined where neither packages nor an image are made. */
  readonly debian?: string;
  /** The package.json fields by which npm selects the package for a machine. */
  readonly npm: { readonly os: string; readonly cpu: string; readonly libc?: string };
}

export const TARGETS: readonly Platform[] = [
  { name: "linux-x64", runtime: "bun-linux-x64", debian: "amd64", npm: { os: "linux", cpu: "x64", libc: "glibc" } },
  {
    name: "linux-arm64",
    runtime: "bun-linux-aarch64",
    debian: "arm64",
    npm: { os: "linux", cpu: "arm64", libc: "glibc" },
  },
  { name: "linux-x64-musl", runtime: "bun-linux-x64-musl", npm: { os: "linux", cpu: "x64", libc: "musl" } },
  { name: "linux-arm64-musl", runtime: "bun-linux-aarch64-musl", npm: { os: "linux", cpu: "arm64", libc: "musl" } },
  { name: "darwin-x64", runtime: "bun-darwin-x64", npm: { os: "darwin", cpu: "x64" } },
  { name: "darwin-arm64", runtime: "bun-darwin-aarch64", npm: { os: "darwin", cpu: "arm64" } },
  { name: "windows-x64", runtime: "bun-windows-x64", npm: { os: "win32", cpu: "x64" } },
];

const CACHE = ".cache/release";

/**
 * This runs a command with the working directory mounted at a fixed path, because the compiler writes that path into
 * the executable. It checks at each start whether some files exist there, so that is a system directory. Root needs
 * no user namespace, and would lose its access to other users' files in one.
 */
const AT_FIXED_PATH = [
  ...["unshare", "--mount", ...process.getuid?.() === 0 ? [] : ["--user", "--map-root-user"]],
  ...["sh", "-ec", 'mount --rbind . /usr/src; cd /usr/src; exec "$@"', "sh"],
];

/**
 * How an x64 machine builds the released executable of a target. Linux is compiled ahead of time by glibc's Bun for the
 * same CPU, which also checks that musl's runtime can run its code. The output must be a path within the checkout.
 */
export async function buildOptionsFor({ name, npm }: Platform): Promise<BuildOptions> {
  if (npm.os !== "linux") return { compilation: "jit", target: name };
  const runtime = npm.cpu === "x64" ? "bun-linux-x64" : "bun-linux-aarch64";
  const program = join(CACHE, runtime);
  await writeFile(program, await fetchRuntime(runtime), { mode: 0o755 });
  const emulator = npm.cpu === "x64" ? [] : ["qemu-aarch64-static", "-L", "/usr/aarch64-linux-gnu"];
  return {
    compilation: "aot",
    bun: [...AT_FIXED_PATH, ...emulator, program],
    crc32cLibrary: await fetchCrc32cLibrary(npm),
    // With several threads, the compiler orders the fields of some objects differently from one run to the next.
    flags: ["--aot-threads=1"],
  };
}

/** The contents of Bun's executable. */
export function fetchRuntime(name: string): Promise<Buffer> {
  return fetchFile(`@oven/${name}`, name.includes("windows") ? "bin/bun.exe" : "bin/bun");
}

/** The contents of the library for CRC-32C for a Linux system. */
export function fetchCrc32cLibrary({ cpu, libc }: Platform["npm"]): Promise<Buffer> {
  const system = crc32cSystem(cpu, libc);
  return fetchFile(`${CRC32C_PACKAGE}-${system}`, `crc32.${system}.node`);
}

/** The contents of a file in an npm package: exactly the package that package-lock.json names. */
async function fetchFile(name: string, path: string): Promise<Buffer> {
  const { packages } = JSON.parse(await readFile("package-lock.json", "utf8"));
  const { version, integrity } = packages[`node_modules/${name}`];
  const file = join(CACHE, `${name.slice(1).replace("/", "-")}-${version}.tgz`);
  if (await readIntegrity(file) !== integrity) {
    await mkdir(CACHE, { recursive: true });
    await $`npm pack --silent --pack-destination ${CACHE} ${name}@${version}`.quiet();
    const received = await readIntegrity(file);
    if (received !== integrity) throw new Error(`${file} is ${received}, but package-lock.json says ${integrity}`);
  }
  return Buffer.from(await $`tar -xzOf ${file} package/${path}`.arrayBuffer());
}

/** Returns a file's hash in the `integrity` format of package-lock.json, or undefined if the file is missing. */
async function readIntegrity(file: string): Promise<string | undefined> {
  return await readFile(file).then((bytes) => `sha512-${hash("sha512", bytes, "base64")}`, () => undefined);
}
