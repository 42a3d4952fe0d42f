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
          return { contents: withHooks(withReplacements(withBuiltins(text), file)), loader: "ts" };
        });
      }
    },
  });
  setMain(require("../../../src/cli/mod.ts").run);
}

/** Every change keeps the numbers of the lines, for stack traces. */
function withBuiltins(text: string): string {
  const imports = /^import (?!type )(\w+|\* as \w+|\{[^}]*\}) from "node:([\w/]+)";/gm;
  const changed = text.replace(imports, (line, names: string, module: string) => {
    if (PURE_MODULES.includes(module)) return line;
    const pattern = names.replace("* as ", "").replace(/\btype \w+( as \w+)?,?/g, "").replaceAll(" as ", ": ");
    return `const ${pattern} = hooks.builtin("${module}");`;
  });
  const usesGlobal = /(?<![\w.])process\.\w/.test(text) && !text.includes('"node:process"');
  return (usesGlobal ? 'const process = hooks.builtin("process"); ' : "") + changed;
}

function withReplacements(text: string, file: string): string {
  for (const name of Object.entries(REPLACED).flatMap(([folder, names]) => file.startsWith(folder) ? names : [])) {
    const local = text.replace(new RegExp(`^export (?=(?:const|class|(?:async )?function) ${name}\\b)`, "m"), "");
    if (local !== text) text = `${local}export { ${name} } from "${join(import.meta.dirname, "system.ts")}";\n`;
  }
  return text;
}

function withHooks(text: string): string {
  const changed = text
    .replace(/(?<!typeof )\bimport\(\s*"(node:)?([^"]+)"\s*\)(?!\.[A-Z])/g, (_, isBuiltin, module) => {
      const isSimulated = isBuiltin && !PURE_MODULES.includes(module);
      return `hooks.importNow(() => ${isSimulated ? "hooks.builtin" : "require"}("${module}"))`;
    })
    .replaceAll("new Store(", "hooks.newStore(Store, ")
    .replace("return new Raft(", "return hooks.newRaft(Raft, ")
    // Bun's own interfaces are not simulated, so the sources take the paths that they have for other runtimes.
    .replaceAll('"Bun" in globalThis', "false")
    // 0.2.0 keeps this in a module, which all processes share here.
    .replace("const INSTANCE = randomUUID();", "")
    .replace("instance: INSTANCE", 'instance: `${hooks.builtin("process").pid}`');
  return `${changed}import * as hooks from "${join(import.meta.dirname, "hooks.ts")}";\n`;
}
