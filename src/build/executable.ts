/** Compiles Keelson into one executable, for this machine (build.ts) and for others (release/). */

import { existsSync } from "node:fs";
import { readdir, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { packFiles } from "../base/packed_files.ts";
import { CRC32C_LIBRARY_FILE } from "../io/system/mod.ts";
import { buildConsole, type ConsoleSizes } from "./console.ts";
import { sealRuntime } from "./runtime.ts";

export const ENTRY_POINTS: readonly string[] = [
  "src/main.ts",
  // Each worker thread needs its own entry point.
  "src/io/system/password_worker.ts",
  "src/io/system/macos/flush_worker.ts",
  "src/server/fronts/front_thread.ts",
  "src/server/stages/stage_thread.ts",
  "src/server/authentication/users_worker.ts",
];

/** An executable holds machine code that was compiled ahead of time, or bytecode for the JIT compiler. */
export type Compilation = "aot" | "jit";

/** The order in which the compiler lays out the functions that a member runs. `npm run generate:order` records it. */
export const CODE_ORDER = "src/build/code.order";

/**
 * By default a compiled program loads `.env` and `bunfig.toml` from its working directory, and a preload named there
 * runs code: a server must not do that. `--trim` removes Bun's command line, and the APIs that the program does not use.
 */
const COMMON_OPTIONS = [
  "--compile",
  "--no-compile-autoload-dotenv",
  "--no-compile-autoload-bunfig",
  "--trim",
  "--disallow-code-generation-from-strings=strict",
];

/** The options with which `bun build` makes a program. Both keep the identifiers, for stack traces and profiles. */
export const CODE_OPTIONS: Readonly<Record<Compilation, readonly string[]>> = {
  aot: [...COMMON_OPTIONS, "--aot", "--no-compile-function-source"],
  // With bytecode, the code is parsed and compiled at build time, not at each start or first call of a function. With
  // splitting, each command loads only its own code, which halves the CPU time of `keelson get`.
  jit: [
    ...COMMON_OPTIONS,
    "--minify-syntax",
    "--minify-whitespace",
    "--format=esm",
    "--sourcemap",
    "--bytecode",
    "--splitting",
  ],
};

export interface BuildOptions {
  readonly compilation: Compilation;
  readonly commit?: string;
  /** The command that runs Bun. Ahead of time, Bun compiles only for the CPU on which it runs. */
  readonly bun?: readonly string[];
  /** For a JIT build, Bun's name of the target system, such as `windows-x64`. The default is this system. */
  readonly target?: string;
  /** The native library for CRC-32C of the target system. Only Linux can load it from an executable. */
  readonly crc32cLibrary?: Uint8Array;
  /** Further flags of `bun build`, for example to profile. */
  readonly flags?: readonly string[];
}

/**
 * Builds the executable `output`. `runtime` holds Bun's own executable for the target system, and is modified in place.
 * The output holds its own file name. Compiled ahead of time, it also holds its folder and the path of the checkout.
 *
 * Resolves to the sizes of the console in it.
 */
export async function buildExecutable(runtime: Buffer, output: string, options: BuildOptions): Promise<ConsoleSizes> {
  const { compilation, commit, bun = [process.execPath], target, crc32cLibrary, flags = [] } = options;
  const sealed = `${output}.runtime`;
  sealRuntime(runtime);
  await writeFile(sealed, runtime, { mode: 0o755 });
  // The server finds the embedded console by this file name (server/console_page).
  const console = `${dirname(output)}/console.pack`;
  const { files, sizes } = await buildConsole();
  await writeFile(console, packFiles(files));
  const assets = [console];
  if (crc32cLibrary !== undefined) {
    const library = `${dirname(output)}/${CRC32C_LIBRARY_FILE}`;
    await writeFile(library, crc32cLibrary);
    assets.push(library);
  }

  const command = [
    ...bun,
    "build",
    ...ENTRY_POINTS,
    ...assets,
    // io/system/threads expects workers' paths to be relative to src, wherever the console's file is.
    "--root=src",
    "--loader=.pack:file",
    "--loader=.addon:file",
    "--asset-naming=[name].[ext]",
    ...CODE_OPTIONS[compilation],
    ...flags,
    `--define=KEELSON_COMPILATION="${compilation}"`,
    // Otherwise dependencies would have this checkout's path compiled in, which is useless to the executable.
    '--define=__dirname="/"',
    `--compile-executable-path=${sealed}`,
    `--outfile=${output}`,
  ];
  if (compilation === "aot") command.push(`--aot-order=${CODE_ORDER}`);
  if (target !== undefined) command.push(`--target=bun-${target}`);
  if (commit !== undefined) command.push(`--define=KEELSON_GIT_SHA=${JSON.stringify(commit)}`);

  // The compiler's notes on dynamic imports and worker threads would only confuse a user, unless the build has failed.
  const { exitCode, stderr } = await Bun.$`${command}`.quiet().nothrow();
  await rm(sealed);
  for (const asset of assets) await rm(asset);
  if (exitCode !== 0) throw new Error(`the build failed: ${command.join(" ")}\n${stderr}`);
  // Remove the source map files, since the executable embeds them.
  const folder = dirname(output);
  for (const name of await readdir(folder)) if (name.endsWith(".map")) await rm(`${folder}/${name}`);
  return sizes;
}

/** The commit the sources are at, in git's short form; undefined if they are not a checkout. */
export async function readCommit(): Promise<string | undefined> {
  // Git would otherwise report the commit of a project that contains the sources.
  if (!existsSync(".git")) return undefined;
  const { exitCode, stdout } = await Bun.$`git rev-parse --short=9 HEAD`.quiet().nothrow();
  return exitCode === 0 ? stdout.toString().trim() : undefined;
}
