/** The executables of a release that this machine cannot start by itself. */
import { match, strictEqual } from "node:assert/strict";
import { cpSync, mkdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { buildExecutable } from "../../../src/build/executable.ts";
import { buildOptionsFor, fetchRuntime, TARGETS } from "../../../src/build/release/runtimes.ts";
import { Process } from "../../processes/process.ts";
import { onPath, PROJECT_DIRECTORY, type Requirement, runSetup } from "../../runner/mod.ts";
import type { Case } from "../context.ts";
import { ForeignSystem } from "../foreign_system.ts";
import { commandOf } from "../forms.ts";
import { expectChecksumLibrary } from "../checksums.ts";
import { doMainJob } from "../main_job.ts";
import { expectAcknowledged, surviveKills } from "../platform/kills.ts";
import { COMPILER, COMPILER_FOLDER, npmUnderWine, windowsPath, WINE } from "../platform/wine.ts";

export const platformArm64: Case = platform("linux-arm64", new ForeignSystem("arm64", "glibc"));
export const platformMusl: Case = platform("linux-x64-musl", new ForeignSystem("amd64", "musl"));
export const platformArm64Musl: Case = platform("linux-arm64-musl", new ForeignSystem("arm64", "musl"));

export const platformWindows: Case = {
  name: "platform_windows_x64",
  about: "`npm run test:platform` passes under Wine, and etcd and Keelson on Linux open the data that it leaves",
  release: "builds an executable, and needs Wine",
  timeoutMs: 1_800_000,
  needs: [onPath("unshare"), WINE, download("bun-windows-x64")],
  async run(context) {
    const directory = realpathSync(context.directory);
    const executable = join(directory, "keelson.exe");
    // This is the runtime that `npm ci` would install on Windows.
    const runtime = await fetchRuntime("bun-windows-x64");
    const bin = join(directory, "@oven/bun-windows-x64/bin");
    mkdirSync(bin, { recursive: true });
    writeFileSync(join(bin, "bun.exe"), runtime);
    // TypeScript ignores NODE_PATH.
    const compiler = join(PROJECT_DIRECTORY, "node_modules", COMPILER);
    cpSync(COMPILER_FOLDER, compiler, { recursive: true });
    using _installed = { [Symbol.dispose]: () => rmSync(compiler, { recursive: true }) };
    await buildExecutable(runtime, executable, { compilation: "jit", target: "windows-x64" });

    const flags = [`--port=${context.settings.port}`, "--keep", windowsPath(directory)];
    const npm = context.adopt(new Process(join(directory, "npm.log"))).launch(
      [...npmUnderWine(directory), "run", "test:platform", "--", windowsPath(executable), ...flags],
      { inherited: { PATH: process.env.PATH, NODE_PATH: windowsPath(directory), WINEPATH: windowsPath(bin) } },
    );
    strictEqual((await npm.end).code, 0, npm.log());
    match(npm.log(), /^ok +npm/m);
    for (const kind of ["subject", "etcd"] as const) {
      await expectAcknowledged(context, commandOf(context, kind), directory);
    }
  },
};

export const platformCrashReports: Case = {
  name: "platform_crash_reports",
  about: "on Windows, a crash of the runtime is uploaded only if the user asks for that",
  release: "needs Wine",
  timeoutMs: 900_000,
  needs: [onPath("unshare"), onPath("ip"), WINE, download("bun-windows-x64")],
  async run(context) {
    const directory = realpathSync(context.directory);
    const trial = context.adopt(new Process(join(directory, "trial.log"))).launch([
      ...["unshare", "--net", "sh", "-ec", 'ip link set lo up; exec "$@"', "sh"],
      ...[process.execPath, join(import.meta.dirname, "../platform/crash_reports.ts"), directory],
    ]);
    strictEqual((await trial.end).code, 0, trial.log());
  },
};

function download(runtime: string): Requirement {
  return fetching(`fetchRuntime("${runtime}")`);
}

/** Fills the cache of downloads by a call of a function in runtimes.ts. */
function fetching(call: string): Requirement {
  const script = `await (await import("./src/build/release/runtimes.ts")).${call}`;
  return { provide: () => void runSetup([process.execPath, "-e", script], PROJECT_DIRECTORY) };
}

function platform(name: string, system: ForeignSystem): Case {
  const target = TARGETS.find((target) => target.name === name)!;
  const { runtime } = target;
  return {
    name: `platform_${name.replaceAll("-", "_")}`,
    about: `the executable for ${name} does its main job, as the member and as the tools`,
    release: "builds an executable, and needs the libraries of its system",
    timeoutMs: 3_600_000,
    needs: [
      onPath("unshare"),
      onPath("apt-get"),
      onPath("qemu-aarch64-static"),
      system,
      download(runtime),
      fetching(`fetchCrc32cLibrary(${JSON.stringify(target.npm)})`),
    ],
    async run(context) {
      const directory = realpathSync(context.directory);
      const executable = join(directory, "keelson");
      const built = join("dist", name, "keelson");
      mkdirSync(dirname(built), { recursive: true });
      await buildExecutable(await fetchRuntime(runtime), built, await buildOptionsFor(target));
      cpSync(built, executable);
      rmSync(dirname(built), { recursive: true });
      await expectChecksumLibrary(context, system.command(directory, executable));
      await doMainJob(context, system.command(directory, executable));
      await surviveKills(context, system.command(directory, executable), directory);
    },
  };
}
