/** Builds what the npm package ships besides the sources and the client (client.ts): dist/testing and dist/server. */

import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import type { BunPlugin } from "bun";
import { ROOT, SERVER_BUNDLE } from "../package/runtime.js";
import { bundleCommonJs, makeCommonJsFolder } from "./common_js.ts";
import { readCommit } from "./executable.ts";
import { buildTypes } from "./types.ts";

const SOURCES = join(ROOT, "src");
const BUNDLE = join(ROOT, SERVER_BUNDLE);
const TESTING = join(ROOT, "dist/testing");

/**
 * Bytecode needs CommonJS, which has neither top-level await nor `import.meta`. Each module keeps the URL of its source
 * file, which the package ships too: worker threads and the console's builder are loaded from there.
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

/**
 * Large libraries that are each bundled into a file of their own. A CommonJS bundle cannot be split automatically, so
 * every command would otherwise read them.
 */
const APART = ["@azure/core-rest-pipeline", "@azure/identity", "@azure/storage-blob"];
const fileOf = (library: string): string => `${library.slice(1).replace("/", "-")}.cjs`;

const LIBRARIES_APART: BunPlugin = {
  name: "libraries apart",
  setup(build) {
    build.onResolve({ filter: /^@azure\// }, ({ path }) => {
      if (!APART.includes(path)) throw new Error(`${path} is not among the libraries that are built apart`);
      return { path: `./${fileOf(path)}`, external: true };
    });
  },
};

async function buildServer(): Promise<void> {
  const commit = await readCommit();
  const options = {
    outdir: dirname(BUNDLE),
    target: "bun",
    format: "cjs",
    // Identifiers stay, so that stack traces are readable without a source map.
    minify: { whitespace: true, syntax: true },
    define: {
      // Replace `__dirname`, or the bundle would contain the path of this checkout.
      __dirname: '"/"',
      KEELSON_GIT_SHA: commit === undefined ? "undefined" : JSON.stringify(commit),
    },
  } as const;
  const plugins = [AS_COMMON_JS, LIBRARIES_APART];
  await Bun.build({
    ...options,
    entrypoints: [join(SOURCES, "main.ts")],
    naming: "[name].cjs",
    bytecode: true,
    plugins,
  });
  const define = { ...options.define, "import.meta.url": '"file:///library.js"' };
  for (const library of APART) {
    await Bun.build({ ...options, define, entrypoints: [Bun.resolveSync(library, ROOT)], naming: fileOf(library) });
  }
}

async function buildTesting(): Promise<void> {
  const entry = join(SOURCES, "package/testing/mod.ts");
  const { outputs } = await Bun.build({ entrypoints: [entry], target: "node" });
  await mkdir(TESTING, { recursive: true });
  await writeFile(join(TESTING, "mod.js"), await outputs[0].text());
  const commonJs = await makeCommonJsFolder(TESTING);
  const bundle = await bundleCommonJs(entry, {
    // The code finds the package's folder from the URL of the ES module. Under Jest, the global URL class may be
    // jsdom's.
    banner: 'const { URL, pathToFileURL } = require("node:url"), moduleUrl = pathToFileURL(`${__dirname}/../mod.js`);',
    define: { "import.meta.url": "moduleUrl" },
  });
  await writeFile(join(commonJs, "mod.js"), bundle);
  await buildTypes("package/testing", ["mod"], [TESTING, commonJs]);
}

for (const folder of [dirname(BUNDLE), TESTING]) await rm(folder, { recursive: true, force: true });
await Promise.all([buildServer(), buildTesting()]);
