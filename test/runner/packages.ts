/** Outside programs from conda-forge, Debian or npm, installed into `.cache/programs`. Nothing outside the cache changes. */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { CACHE_ROOT, installOnce } from "./cache.ts";
import { type Requirement, runSetup, SetupFailure } from "./requirement.ts";

const DIRECTORY = join(CACHE_ROOT, "programs");

export interface InstalledProgram extends Requirement {
  /** The absolute path. Reading it installs the program if the case has not listed it in `needs`. */
  readonly path: string;
}

/**
 * `program` of a conda-forge package such as "kubernetes-client=1.34.3". A static executable is installed much faster
 * `withoutDependencies`.
 */
export function fromConda(spec: string, program: string, { withoutDependencies = false } = {}): InstalledProgram {
  const prefix = join(DIRECTORY, `conda-${spec.replace(/[^\w.]+/g, "-")}`);
  const flags = ["--yes", "--quiet", "--override-channels", "--channel", "conda-forge"];
  if (withoutDependencies) flags.push("--no-deps");
  return installedBy(() => {
    installOnce(prefix, flags.join(" "), () => runSetup(["micromamba", "create", "--prefix", prefix, ...flags, spec]));
    return findIn(prefix, ["bin", "sbin"], program);
  });
}

/** `program` from the PATH, or else unpacked from a Debian package, with the libraries that the machine lacks. */
export function fromDebian(name: string, program: string = name): InstalledProgram {
  const root = join(DIRECTORY, `debian-${name}-${program}`);
  const launcher = join(root, "launcher", program);
  return installedBy(() => {
    const present = Bun.which(program);
    if (present !== null) return present;
    installOnce(root, name, () => unpackDebian(name, root));
    // Relative to the launcher, because the cache may be moved, or shared between checkouts.
    const path = relative(root, findIn(root, ["usr/bin", "usr/sbin", "bin", "sbin"], program));
    const triplet = `${runSetup(["uname", "-m"]).trim()}-linux-gnu`;
    const libraries = ["usr/lib", `usr/lib/${triplet}`, `lib/${triplet}`].map((folder) => `$root/${folder}`).join(":");
    const script = `#!/bin/sh\nroot="\${0%/*}/.."\nLD_LIBRARY_PATH="${libraries}" exec "$root/${path}" "$@"\n`;
    installOnce(dirname(launcher), script, () => {
      mkdirSync(dirname(launcher));
      writeFileSync(launcher, script, { mode: 0o755 });
    });
    return launcher;
  });
}

/** The folder into which a Debian package is unpacked, with the packages that it needs and the machine lacks. */
export function filesFromDebian(name: string): string {
  const root = join(DIRECTORY, `debian-${name}`);
  installOnce(root, name, () => unpackDebian(name, root));
  return root;
}

/** The script `program` of an npm package such as "azurite@3.37.0". No install script runs. */
export function fromNpm(spec: string, program: string): InstalledProgram {
  return installedBy(() => findIn(librariesFromNpm(spec), ["node_modules/.bin"], program));
}

/** The folder from which a library such as "react-dom@19.2.0" and its peer dependencies, and any `others`, can be imported. */
export function librariesFromNpm(spec: string, ...others: string[]): string {
  const prefix = join(DIRECTORY, `npm-${spec.replace(/[^\w.]+/g, "-")}`);
  const specs = [spec, ...others];
  installOnce(
    prefix,
    specs.join(" "),
    () => runSetup(["npm", "install", "--prefix", prefix, "--ignore-scripts", ...specs]),
  );
  return prefix;
}

/** apt gets package lists and a download folder of its own, so it needs no root and starts no service. */
function unpackDebian(name: string, root: string): void {
  const apt = join(root, "apt");
  const archives = join(apt, "archives");
  for (const folder of ["lists", "archives"]) mkdirSync(join(apt, folder, "partial"), { recursive: true });
  const options = [`Dir::State::lists=${apt}/lists`, `Dir::Cache=${apt}`, "Debug::NoLocking=1"];
  const aptGet = ["apt-get", "--quiet", "--yes", ...options.flatMap((option) => ["-o", option])];
  runSetup([...aptGet, "update"]);
  runSetup([...aptGet, "install", "--download-only", "--reinstall", "--no-install-recommends", name]);
  for (const file of readdirSync(archives)) {
    if (file.endsWith(".deb")) runSetup(["dpkg-deb", "--extract", join(archives, file), root]);
  }
  rmSync(apt, { recursive: true });
}

function findIn(root: string, folders: readonly string[], program: string): string {
  const path = folders.map((folder) => join(root, folder, program)).find((path) => existsSync(path));
  if (path === undefined) throw new SetupFailure(`the package in ${root} has no program ${program}`);
  return path;
}

function installedBy(install: () => string): InstalledProgram {
  let path: string | undefined;
  return {
    provide: () => void (path ??= install()),
    get path() {
      return path ??= install();
    },
  };
}
