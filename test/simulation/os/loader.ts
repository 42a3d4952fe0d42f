/** Loads the sources with the simulated operating system in place of the real one. No file is changed on disk. */

import { plugin } from "bun";
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { PURE_MODULES } from "./builtins.ts";
import { setMain } from "./commands.ts";
import { replaceGlobals } from "./globals.ts";

/** Gets the text of a source, and its path from the project's root. */
export type SourceChange = (text: string, file: string) => string;

const ROOT = join(import.meta.dirname, "../../..");

/** The declarations that system.ts replaces, by the folder that has them. */
const REPLACED: Readonly<Record<string, readonly string[]>> = {
  "src/io/system/": [
    ...["systemClock", "systemDisk", "systemEntropy", "systemNetwork", "exchangeNames", "backgroundZstd", "ownCommand"],
    ...["memoryLimit", "residentSize", "descriptorLimit", "requireExecutableMemory", "dropStartupCode"],
    "SystemPasswords",
    "installCrc32cLibrary",
  ],
  "src/io/stores/": ["S3Objects", "systemCompression"],
  "src/observability/log/": ["openLog"],
  "src/client/": ["openSocket", "openPool"],
};

/**
 * Call it once in a real process, before anything else imports the sources that `change` changes. The sources of
 * `otherCheckouts`, such as earlier releases, are loaded in the same way.
 */
export function loadProduct(change: SourceChange, otherCheckouts: readonly string[] = []): void {
  replaceGlobals();
  plugin({
    name: "simulated operating system",
    setup(build) {
      for (const root of [ROOT, ...otherCheckouts]) {
        build.onLoad({ filter: new RegExp(`^${join(root, "src")}/.*\\.ts$`) }, ({ path }) => {
          const file = relative(root, path);
          const text = change(readFileSync(path, "utf8"), file);
          return { contents: withSimulatedSystem(text, file, import.meta.dirname), loader: "ts" };
        });
      }
    },
  });
  setMain(require("../../../src/cli/mod.ts").run);
}

/**
 * Rewrites a source to use the modules in `osFolder`, which is this folder or a copy of it. Every change keeps the numbers
 * of the lines, for stack traces. It also keeps the source type-correct, because `../compiled` compiles the result.
 */
export function withSimulatedSystem(text: string, file: string, osFolder: string): string {
  return withHooks(withReplacements(withBuiltins(text), file, osFolder), osFolder);
}

function builtinOf(module: string): string {
  return `(hooks.builtin("${module}") as typeof import("node:${module}"))`;
}

/** Without the annotation, TypeScript would not know that `process.exit` never returns. */
function declarationOf(pattern: string, module: string): string {
  return `const ${pattern}: typeof import("node:${module}") = ${builtinOf(module)};`;
}

/** Declares, in one line, the types that an import of `names` has brought into `text`. A constant declares none. */
function typesOf(names: string, module: string, text: string): string {
  const alias = (name: string): string => `type ${name} = import("node:${module}").${name};`;
  if (names.startsWith("* as ")) {
    const space = names.slice("* as ".length);
    const used = new Set(text.match(new RegExp(`(?<=\\b${space}\\.)[A-Z][a-z]\\w*`, "g")));
    return `declare namespace ${space} { ${[...used].map(alias).join(" ")} }`;
  }
  const classes = (names.match(/(?<=[{,]\s*)[A-Z]\w*(?=\s*[,}])/g) ?? [])
    .filter((name) => new RegExp(`(?:[:|,] |<)${name}\\b`).test(text));
  const types = names.match(/(?<=\btype )\w+(?: as \w+)?/g) ?? [];
  return `import type { ${types.join(", ")} } from "node:${module}"; ${classes.map(alias).join(" ")}`;
}

function withBuiltins(text: string): string {
  const imports = /^import (?!type )(\w+|\* as \w+|\{[^}]*\}) from "node:([\w/]+)";/gm;
  const changed = text.replace(imports, (line, names: string, module: string) => {
    if (PURE_MODULES.includes(module)) return line;
    const pattern = names.replace("* as ", "").replace(/\btype \w+( as \w+)?,?/g, "").replaceAll(" as ", ": ");
    return `${declarationOf(pattern, module)} ${typesOf(names, module, text)}`;
  });
  const usesGlobal = /(?<![\w.])process\.\w/.test(text) && !text.includes('"node:process"');
  return (usesGlobal ? `${declarationOf("process", "process")} ` : "") + changed;
}

function withReplacements(text: string, file: string, osFolder: string): string {
  for (const name of Object.entries(REPLACED).flatMap(([folder, names]) => file.startsWith(folder) ? names : [])) {
    const local = text.replace(new RegExp(`^export (?=(?:const|class|(?:async )?function) ${name}\\b)`, "m"), "");
    if (local !== text) text = `${local}export { ${name} } from "${join(osFolder, "system.ts")}";\n`;
  }
  return text;
}

function withHooks(text: string, osFolder: string): string {
  const changed = text
    .replace(/(?<!typeof )\bimport\(\s*"(node:)?([^"]+)"\s*\)(?!\.[A-Z])/g, (call, isBuiltin, module) => {
      const isSimulated = isBuiltin && !PURE_MODULES.includes(module);
      return `hooks.importNow(() => ${isSimulated ? builtinOf(module) : `require("${module}") as typeof ${call}`})`;
    })
    .replaceAll("new Store(", "hooks.newStore(Store, ")
    .replace("return new Raft(", "return hooks.newRaft(Raft, ")
    // Bun's own interfaces are not simulated, so the sources take the paths that they have for other runtimes.
    .replaceAll('"Bun" in globalThis', "false");
  // The hooks import a few sources themselves, which must not import them in turn.
  return changed.includes("hooks.") ? `${changed}import * as hooks from "${join(osFolder, "hooks.ts")}";\n` : changed;
}
