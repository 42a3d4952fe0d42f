/** Bun for the systems that a release is made for, from the npm registry. */

import { $ } from "bun";
import { createHash } from "node:crypto";
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";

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

/** The contents of Bun's executable: exactly the one that package-lock.json names. */
export async function fetchRuntime(name: string): Promise<Buffer> {
  const { packages } = JSON.parse(await readFile("package-lock.json", "utf8"));
  const { version, integrity } = packages[`node_modules/@oven/${name}`];
  const file = join(CACHE, `oven-${name}-${version}.tgz`);
  if (await readIntegrity(file) !== integrity) {
    await mkdir(CACHE, { recursive: true });
    await $`npm pack --silent --pack-destination ${CACHE} @oven/${name}@${version}`.quiet();
    const received = await readIntegrity(file);
    if (received !== integrity) throw new Error(`${file} is ${received}, but package-lock.json says ${integrity}`);
  }
  const program = name.includes("windows") ? "bun.exe" : "bun";
  return Buffer.from(await $`tar -xzOf ${file} package/bin/${program}`.arrayBuffer());
}

/** Returns a file's hash in the `integrity` format of package-lock.json, or undefined if the file is missing. */
async function readIntegrity(file: string): Promise<string | undefined> {
  try {
    return `sha512-${createHash("sha512").update(await readFile(file)).digest("base64")}`;
  } catch {
    return undefined;
  }
}
