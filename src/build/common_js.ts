/** CommonJS builds of the package's modules, for `require`, for TypeScript that compiles to it, and for Jest. */

import { join } from "node:path";

/**
 * Creates the folder `cjs` in `parent`, and returns its path. Node.js and TypeScript read its .js and .d.ts files as
 * CommonJS.
 */
export async function makeCommonJsFolder(parent: string): Promise<string> {
  const folder = join(parent, "cjs");
  await Bun.write(join(folder, "package.json"), '{ "type": "commonjs" }\n');
  return folder;
}

/** The text of one file that holds `entry` and all that it imports. */
export async function bundleCommonJs(entry: string, options: Partial<Bun.BuildConfig> = {}): Promise<string> {
  const { outputs } = await Bun.build({ ...options, entrypoints: [entry], target: "node", format: "cjs" });
  // Jest supports `import()` only with an experimental flag of Node.js.
  const text = (await outputs[0].text()).replace(/\bimport\(("node:[\w/]+")\)/g, "Promise.resolve(require($1))");
  return `"use strict";\n${text}`;
}
