/**
 * Compiles a world's worker ahead of time. A compiled program cannot rewrite its sources as it loads them, so the same
 * rewrites are applied to a copy. The compiler checks the types of that copy and relies on them, as in the product.
 */

import { cpSync, globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import { programOptions } from "../../runner/mod.ts";
import { withDeploymentLimits } from "../deployment/limits.ts";
import { type Change, ROOT, sourceOf, withChanges } from "../mutants/change.ts";
import { withSimulatedSystem } from "../os/loader.ts";
import { withSmallLimitsIn } from "../small_limits.ts";
import type { WorldChoice } from "../worlds.ts";

/** Deployments and programs rewrite the sources in the same way, so they share a worker. */
export type WorkerKind = "members" | "system";

const BUILD_MS_MAX = 1_200_000;

export function workerKindOf({ kind }: WorldChoice): WorkerKind {
  return kind === "members" ? "members" : "system";
}

/** What a faulty compiler might do to the MVCC store: a key's version grows by two. No assertion notices that. */
export function seededMiscompilation(): Change {
  const file = "src/state/mvcc/write_transaction.ts";
  const before = "view.version + 1";
  const position = sourceOf(file).indexOf(before);
  if (position < 0) throw new Error(`${file} no longer has \`${before}\`; update ${import.meta.filename}`);
  return { file, position, before, after: "view.version + 2" };
}

/** Replaces `folder`, which must be inside the checkout to find its packages. Resolves to the executable in it. */
export async function compileWorker(kind: WorkerKind, changes: readonly Change[], folder: string): Promise<string> {
  rmSync(folder, { recursive: true, force: true });
  for (const name of ["src", "test", "package.json"]) cpSync(join(ROOT, name), join(folder, name), { recursive: true });
  for (const file of globSync("src/**/*.ts", { cwd: ROOT })) {
    const text = withChanges(sourceOf(file), file, changes);
    const rewritten = kind === "members"
      ? withSmallLimitsIn(text)
      : withSimulatedSystem(withDeploymentLimits(text, file), file, join(folder, "test/simulation/os"));
    writeFileSync(join(folder, file), rewritten);
  }
  const settings = JSON.parse(readFileSync(join(ROOT, "tsconfig.json"), "utf8"));
  // A declaration that the simulation replaces stays in its file, unused.
  settings.compilerOptions.noUnusedLocals = false;
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(settings));

  const executable = join(folder, "worker");
  const entry = `test/simulation/compiled/${kind}_worker.ts`;
  const args = ["build", entry, ...programOptions("aot"), `--outfile=${executable}`];
  const { stdout, stderr } = await executeOrThrow(process.execPath, args, {
    directory: folder,
    timeoutMs: BUILD_MS_MAX,
  });
  writeFileSync(join(folder, "build.log"), stdout + stderr);
  return executable;
}
