/** The Linux executables of a release that this machine cannot start by itself. */
import { realpathSync } from "node:fs";
import { join } from "node:path";
import { buildExecutable } from "../../../src/build/executable.ts";
import { fetchRuntime, TARGETS } from "../../../src/build/release/runtimes.ts";
import { onPath, PROJECT_DIRECTORY, type Requirement, runSetup } from "../../runner/mod.ts";
import type { Case } from "../context.ts";
import { ForeignSystem } from "../foreign_system.ts";
import { doMainJob } from "../main_job.ts";

export const platformArm64: Case = platform("linux-arm64", new ForeignSystem("arm64", "glibc"));
export const platformMusl: Case = platform("linux-x64-musl", new ForeignSystem("amd64", "musl"));
export const platformArm64Musl: Case = platform("linux-arm64-musl", new ForeignSystem("arm64", "musl"));

function platform(name: string, system: ForeignSystem): Case {
  const { runtime } = TARGETS.find((target) => target.name === name)!;
  const script = `await (await import("./src/build/release/runtimes.ts")).fetchRuntime("${runtime}")`;
  const download: Requirement = { provide: () => void runSetup([process.execPath, "-e", script], PROJECT_DIRECTORY) };
  return {
    name: `platform_${name.replaceAll("-", "_")}`,
    about: `the executable for ${name} does its main job, as the member and as the tools`,
    release: "builds an executable, and needs the libraries of its system",
    timeoutMs: 1_800_000,
    needs: [onPath("unshare"), onPath("apt-get"), system, download],
    async run(context) {
      const directory = realpathSync(context.directory), executable = join(directory, "keelson");
      await buildExecutable(await fetchRuntime(runtime), executable, undefined, `bun-${name}`);
      await doMainJob(context, system.command(directory, executable));
    },
  };
}
