/** Sources that are changed while they are loaded: what a test needs and nobody else may have is not in the sources then. */

import { plugin } from "bun";

const ROOT = Bun.fileURLToPath(new URL("../../", import.meta.url));

/** Whatever `load` imports for the first time sees the files (named from the project's root) as `changes` leave them. */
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
