/** Changes source files while they are loaded, so that a hook that only a test may use stays out of the product. */

import { plugin } from "bun";

const ROOT = Bun.fileURLToPath(new URL("../../", import.meta.url));

/**
 * The modules that `load` imports for the first time have `changes` applied. Paths are relative to the project's root.
 */
export async function withChangedSources<Module>(
  changes: ReadonlyMap<string, (text: string) => string>,
  load: () => Promise<Module>,
): Promise<Module> {
  const left = new Set(changes.keys());
  const filter = new RegExp(`/(?:${[...left].map((file) => file.replaceAll(".", "\\.")).join("|")})$`);
  plugin({
    name: "changed sources",
    setup(build) {
      build.onLoad({ filter }, async ({ path }) => {
        const file = path.slice(ROOT.length);
        left.delete(file);
        return { contents: changes.get(file)!(await Bun.file(path).text()), loader: "ts" };
      });
    },
  });
  try {
    const module = await load();
    if (left.size > 0) throw new Error(`nothing imports ${[...left].join(", ")}`);
    return module;
  } finally {
    plugin.clearAll();
  }
}
