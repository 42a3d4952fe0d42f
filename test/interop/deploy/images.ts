/** The release's images, built around the executable under test, and a containerd that runs them. */
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { imagePackages, makeImages } from "../../../src/build/release/image.ts";
import { until } from "../../harness/until.ts";
import { installOnce } from "../../runner/cache.ts";
import {
  builtExecutable,
  CACHE_ROOT,
  fromDebian,
  MissingRequirement,
  onPath,
  PROJECT_DIRECTORY,
  type Requirement,
  ROOT_USER,
  runSetup,
} from "../../runner/mod.ts";
import { IN_SANDBOX, type Sandbox } from "./sandbox.ts";

export const VERSION = "1.2.3";
const PACKAGES = join(CACHE_ROOT, "programs", "image-packages");
const PROGRAMS = {
  "containerd": fromDebian("containerd"),
  "containerd-shim-runc-v2": fromDebian("containerd", "containerd-shim-runc-v2"),
  "ctr": fromDebian("containerd", "ctr"),
  "runc": fromDebian("runc"),
};

const IMAGE_PACKAGES: Requirement = {
  provide() {
    if (process.arch !== "x64") throw new MissingRequirement("needs an x64 machine");
    const names = imagePackages("amd64");
    installOnce(PACKAGES, names.join(), () => {
      mkdirSync(join(PACKAGES, "lists/partial"), { recursive: true });
      const aptGet = [
        "apt-get",
        "--quiet",
        "-o",
        `Dir::State::lists=${PACKAGES}/lists`,
        "-o",
        `Dir::Cache=${PACKAGES}`,
      ];
      runSetup([...aptGet, "update"]);
      runSetup([...aptGet, "download", ...names], PACKAGES);
    });
  },
};

export const CONTAINER_NEEDS = [ROOT_USER, onPath("ip"), onPath("curl"), IMAGE_PACKAGES, ...Object.values(PROGRAMS)];

/** Writes the archives into the sandbox's directory, and starts containerd. Returns a PATH with `ctr` and `keelson`. */
export async function startContainerd(sandbox: Sandbox): Promise<string> {
  const bin = join(sandbox.directory, "bin");
  mkdirSync(bin);
  copyFileSync(builtExecutable(), join(bin, "keelson"));
  for (const name of ["LICENSE", "THIRD-PARTY-LICENSES.md"]) {
    copyFileSync(join(PROJECT_DIRECTORY, "LICENSE"), join(bin, name));
  }
  await makeImages(bin, PACKAGES, sandbox.directory, VERSION, "amd64", new Date(0));
  // Symbolic links would not work, because a launcher finds its program by its own path.
  for (const [name, { path }] of Object.entries(PROGRAMS)) {
    writeFileSync(join(bin, name), `#!/bin/sh\nexec "${path}" "$@"\n`, { mode: 0o755 });
  }
  const path = `PATH=${bin}:/usr/sbin:/usr/bin:/sbin:/bin`;
  // Its socket and files have their usual paths, which are private to the sandbox.
  const config = join(sandbox.directory, "containerd.toml");
  writeFileSync(
    config,
    'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n',
  );
  sandbox.launch("containerd", "env", path, "containerd", "--config", config);
  await until(() => sandbox.run("env", path, "ctr", "version"), "containerd", IN_SANDBOX);
  return path;
}
