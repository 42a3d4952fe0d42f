/** Builds what the npm package ships besides the sources and the client (client.ts): dist/testing and dist/server. */

import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import type { BunPlugin } from "bun";
import { ROOT, SERVER_BUNDLE } from "../package/runtime.js";
import { readCommit } from "./executable.ts";
import { buildTypes } from "./types.ts";

const SOURCES = join(ROOT, "src");
const BUNDLE = join(ROOT, SERVER_BUNDLE);
const TESTING = join(ROOT, "dist/testing");

/**
 * Bytecode needs CommonJS, which has neither top-level await nor `import.meta`. Each module keeps the URL of its source file,
 * which the package ships too: worker threads and the console's builder are loaded from there.
 */
const AS_COMMON_JS: BunPlugin = {
  name: "as CommonJS",
  setup(build) {
    build.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      if (!path.startsWith(SOURCES)) return undefined;
      const url = `new URL(${JSON.stringify(relative(dirname(BUNDLE), path))}, Bun.pathToFileURL(Bun.main)).href`;
      const contents = (await readFile(path, "utf8")).replaceAll("import.meta.url", url)
        .replace(/^process\.exit\(await (.*)\);$/m, "$1.then(process.exit);");
      return { contents, loader: "ts" };
    });
  },
};

async function buildServer(): Promise<void> {
  const commit = await readCommit();
  await Bun.build({
    entrypoints: [join(SOURCES, "main.ts")],
    outdir: dirname(BUNDLE),
    naming: "[name].cjs",
    target: "bun",
    format: "cjs",
    bytecode: true,
    // Identifiers stay, so that stack traces are readable without a source map.
    minify: { whitespace: true, syntax: true },
    define: {
      // Otherwise the path of this checkout is compiled in.
      __dirname: '"/"',
      KEELSON_GIT_SHA: commit === undefined ? "undefined" : JSON.stringify(commit),
    },
    plugins: [AS_COMMON_JS],
  });
}

async function buildTesting(): Promise<void> {
  const { outputs } = await Bun.build({ entrypoints: [join(SOURCES, "package/testing/mod.ts")], target: "node" });
  await mkdir(TESTING, { recursive: true });
  await writeFile(join(TESTING, "mod.js"), await outputs[0].text());
  await buildTypes("package/testing", ["mod"], TESTING);
}

for (const folder of [dirname(BUNDLE), TESTING]) await rm(folder, { recursive: true, force: true });
await Promise.all([buildServer(), buildTesting()]);
