/** Runs the TypeScript compiler, for the declarations that the package ships and the reference shows. */

import { glob, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, sep } from "node:path";

const ROOT = join(import.meta.dirname, "../../..");
/** The entry in `.bin` is not used, because on Windows it is a batch file. */
const COMPILER = join(ROOT, "node_modules/typescript/bin/tsc");

/**
 * Returns the .d.ts text of each module in `entries` (relative to src) and of all that they import, keyed by module.
 * Type checking is skipped, since `npm run check` does it.
 */
export async function declarationFiles(entries: readonly string[]): Promise<Map<string, string>> {
  const outDir = await mkdtemp(join(tmpdir(), "keelson-types-"));
  try {
    await compile(outDir, {
      extends: join(ROOT, "tsconfig.json"),
      compilerOptions: {
        noEmit: false,
        noCheck: true,
        incremental: false,
        tsBuildInfoFile: null,
        declaration: true,
        emitDeclarationOnly: true,
        rootDir: join(ROOT, "src"),
        outDir,
        typeRoots: [join(ROOT, "node_modules/@types")],
      },
      files: entries.map((module) => join(ROOT, "src", `${module}.ts`)),
      include: [],
    });
    const files = new Map<string, string>();
    for (const path of (await Array.fromAsync(glob("**/*.d.ts", { cwd: outDir }))).sort()) {
      files.set(path.slice(0, -".d.ts".length).replaceAll(sep, "/"), await readFile(join(outDir, path), "utf8"));
    }
    return files;
  } finally {
    await rm(outDir, { recursive: true });
  }
}

/**
 * Writes `settings` to a tsconfig.json in `directory`, and runs the TypeScript compiler on it. Rejects if that fails.
 */
export async function compile(directory: string, settings: object): Promise<void> {
  const config = join(directory, "tsconfig.json");
  await writeFile(config, JSON.stringify(settings));
  const compiler = Bun.spawn([process.execPath, COMPILER, "-p", config], { stdout: "inherit" });
  if (await compiler.exited !== 0) throw new Error("the package's type declarations do not compile");
}
