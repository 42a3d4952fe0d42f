/** Compiles Keelson into one executable, for this machine (build.ts) and for others (release/). */

import { existsSync } from "node:fs";
import { readdir, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { packFiles } from "../base/packed_files.ts";
import { buildConsole, type ConsoleSizes } from "./console.ts";
import { sealRuntime } from "./runtime.ts";

/** How `bun build` transforms the code. */
export const CODE_OPTIONS: readonly string[] = [
  // Identifiers are kept: stack traces and CPU profiles name functions by them.
  "--minify-syntax",
  "--minify-whitespace",
  // Parsed and compiled here, not at each start and at each function's first call.
  "--bytecode",
  "--format=esm",
  "--sourcemap",
];

/**
 * Writes the executable `output` around `runtime`, the contents of Bun's own executable for the system it shall run on, which
 * are changed. Its bytes depend on the name of the file, but not on the folder.
 *
 * By default a compiled program loads `.env` and `bunfig.toml` from its working directory, and a preload named there runs
 * code: a server must not do that, so both are switched off. Variables that do the same are sealed in the runtime.
 *
 * Resolves to the sizes of the console in it.
 */
export async function buildExecutable(
  runtime: Buffer,
  output: string,
  commit: string | undefined,
  target: string = `bun-${process.platform.replace("win32", "windows")}-${process.arch}`,
): Promise<ConsoleSizes> {
  const sealed = `${output}.runtime`;
  sealRuntime(runtime);
  await writeFile(sealed, runtime, { mode: 0o755 });
  // The server finds it by this name (server/console_page).
  const console = `${dirname(output)}/console.pack`;
  const { files, sizes } = await buildConsole();
  await writeFile(console, packFiles(files));

  const command = [
    process.execPath,
    "build",
    "src/main.ts",
    // A thread of its own starts from a file of its own.
    "src/io/system/password_worker.ts",
    "src/io/system/macos/flush_worker.ts",
    "src/server/fronts/front_thread.ts",
    "src/server/authentication/users_worker.ts",
    console,
    // A thread's file is looked for below this folder (io/system/threads), wherever the console's is.
    "--root=src",
    "--loader=.pack:file",
    "--asset-naming=[name].[ext]",
    "--compile",
    `--target=${target}`,
    ...CODE_OPTIONS,
    // Each command loads only its own part: `keelson get` takes half of the CPU time.
    "--splitting",
    // Packages would have the path of this checkout compiled in. The executable has no folders to find there.
    '--define=__dirname="/"',
    "--no-compile-autoload-dotenv",
    "--no-compile-autoload-bunfig",
    `--compile-executable-path=${sealed}`,
    `--outfile=${output}`,
  ];
  if (commit !== undefined) command.push(`--define=KEELSON_GIT_SHA=${JSON.stringify(commit)}`);

  const code = await Bun.spawn(command, { stdout: "ignore", stderr: "inherit" }).exited;
  await rm(sealed);
  await rm(console);
  if (code !== 0) throw new Error(`the build failed: ${command.join(" ")}`);
  // The executable has its source maps inside.
  const folder = dirname(output);
  for (const name of await readdir(folder)) if (name.endsWith(".map")) await rm(`${folder}/${name}`);
  return sizes;
}

/** The commit the sources are at, in git's short form; undefined if they are not a checkout. */
export async function readCommit(): Promise<string | undefined> {
  // Git would otherwise report the commit of a project that contains the sources.
  if (!existsSync(".git")) return undefined;
  try {
    const git = Bun.spawn(["git", "rev-parse", "--short=9", "HEAD"], { stdout: "pipe", stderr: "ignore" });
    const text = (await new Response(git.stdout).text()).trim();
    return await git.exited === 0 ? text : undefined;
  } catch {
    // There is no git on this machine.
    return undefined;
  }
}
