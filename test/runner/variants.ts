/** Executables other than `dist/keelson`. Each is made by build.ts from a copy of the sources, so it has the same options. */
import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { CACHE_ROOT, installOnce, PROJECT_DIRECTORY } from "./cache.ts";
import { runBuild } from "./executable.ts";
import { hashSources } from "./source_stamp.ts";

const BUILD_INPUTS = ["src", "build.ts", "package.json", "package-lock.json", "tsconfig.json"];

let sourceHash: string | undefined;

/**
 * Builds in `directory`, and returns the path of the executable. `change` gets the copy of `src` first. It must leave the
 * sources type-correct, because the compiler checks them.
 */
export function buildVariant(
  directory: string,
  change: (sources: string) => void,
  flags: readonly string[] = [],
): string {
  for (const name of BUILD_INPUTS) cpSync(join(PROJECT_DIRECTORY, name), join(directory, name), { recursive: true });
  symlinkSync(join(PROJECT_DIRECTORY, "node_modules"), join(directory, "node_modules"));
  change(join(directory, "src"));
  runBuild(directory, flags);
  return join(directory, "dist", "keelson");
}

export interface SeededFault {
  readonly name: string;
  /** A path below `src`. */
  readonly file: string;
  /** An expression that occurs exactly once in the file, and the one that takes its place. */
  readonly before: string;
  readonly after: string;
}

/** Builds one executable with all faults, and returns a function that gives the command in which one is active. */
export function buildSeeded(directory: string, faults: readonly SeededFault[]): (fault: SeededFault) => string[] {
  const executable = buildVariant(directory, (sources) => {
    for (const { name, file, before, after } of faults) {
      const path = join(sources, file);
      const parts = readFileSync(path, "utf8").split(before);
      if (parts.length !== 2) {
        throw new Error(`src/${file} has \`${before}\` ${parts.length - 1} times; update "${name}"`);
      }
      writeFileSync(path, parts.join(`(process.env["SEEDED_FAULT"] === "${name}" ? ${after} : ${before})`));
    }
  });
  return ({ name }) => ["env", `SEEDED_FAULT=${name}`, executable];
}

/** Builds an executable that runs the module `script` before its command. The module may import only from `src`. */
export function buildWithPreload(directory: string, script: string): string {
  return buildVariant(directory, (sources) => {
    const main = join(sources, "main.ts");
    const name = basename(script);
    const text = readFileSync(main, "utf8");
    writeFileSync(join(sources, name), readFileSync(script, "utf8").replace(/"(\.\.\/)+src\//g, '"./'));
    // The first import may restart the process, so the module comes second.
    writeFileSync(main, text.replace(/^import .*;$/m, `$& import "./${name}";`));
  });
}

/** The path of what `npm run build -- --jit` makes. It is built first unless it matches the sources. */
export function jitExecutable(): string {
  return cachedVariant("jit", () => {}, ["--jit"]);
}

/** The path of an executable that aborts where one of the compiler's proofs is wrong, or an access is out of bounds. */
export function hardenedExecutable(): string {
  return cachedVariant("hardened", (sources) => {
    const path = join(sources, "build", "executable.ts");
    const parts = readFileSync(path, "utf8").split('"--aot",');
    if (parts.length !== 2) throw new Error('src/build/executable.ts must list the option "--aot" exactly once');
    writeFileSync(path, parts.join('"--aot", "--aot-harden=proof-checks,bounds-checks",'));
  });
}

function cachedVariant(name: string, change: (sources: string) => void, flags: readonly string[] = []): string {
  const directory = join(CACHE_ROOT, name);
  installOnce(directory, sourceHash ??= hashSources(), () => void buildVariant(directory, change, flags));
  return join(directory, "dist", "keelson");
}
