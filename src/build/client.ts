/**
 * `npm run build` also makes dist/client, the npm package of the client (src/client). An argument names another folder.
 *
 * It has ES modules, of which a page gets only the parts that it imports, and in `cjs` the same as CommonJS. A program
 * must never load both, or `instanceof EtcdError` and `SKIP` would fail between its parts. So the runtime selects the
 * build, whether the program uses `import` or `require`: see `conditionsOf`.
 */

import { copyFile, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, posix, relative, resolve } from "node:path";
import process from "node:process";
import { gzipSync } from "node:zlib";
import { bundleCommonJs, makeCommonJsFolder } from "./common_js.ts";
import { buildTypes } from "./types.ts";

const ROOT = join(import.meta.dirname, "../..");
const OUTPUT = resolve(process.argv[2] ?? join(ROOT, "dist/client"));
const SOURCES = join(ROOT, "src/client");
/** The client's entry modules, by their subpath in the package's `exports`. */
const ENTRIES: Readonly<Record<string, string>> = { ".": "mod", "./grpc": "grpc/mod", "./messages": "messages/mod" };
const FILES = Object.values(ENTRIES).map((module) => join(SOURCES, `${module}.ts`));
const DESCRIPTORS = "descriptors/descriptors";
const PROTOBUF = "@bufbuild/protobuf";

async function buildModules(): Promise<void> {
  const { outputs } = await Bun.build({
    entrypoints: FILES,
    root: SOURCES,
    target: "browser",
    external: ["node:*"],
    splitting: true,
  });
  for (const file of outputs) await Bun.write(join(OUTPUT, file.path), withClassNames(await file.text()));
}

/** Restores the names of classes that the bundler has numbered, since runtimes would print "EtcdError2". */
function withClassNames(bundle: string): string {
  const named = '$&\n  static { Object.defineProperty(this, "name", { value: "$1" }); }';
  return bundle.replace(/^class ([A-Za-z]+)\d+ (?:extends \w+ )?\{/gm, named);
}

/** Returns the relative import path from `module` to a file at the root of its build. */
function pathFrom(module: string, file: string): string {
  return `./${posix.relative(posix.dirname(`/${module}`), `/${file}`)}`;
}

/**
 * Writes the client's CommonJS build to `folder`. CommonJS cannot be split into chunks, so all entry points re-export
 * from one bundle in order to share their classes.
 */
async function buildCommonJs(folder: string): Promise<void> {
  await writeFile(join(folder, "globals.js"), await bundleCommonJs(join(import.meta.dirname, "jsdom_globals.ts")));
  const entry = join(SOURCES, "entries.js");
  const bundle = await bundleCommonJs(entry, {
    root: SOURCES,
    files: {
      [entry]: FILES.map((file, index) => `export * as entry${index} from ${JSON.stringify(file)};`).join("\n"),
    },
    banner: 'const { fetch } = require("./globals.js");',
  });
  await writeFile(join(folder, "bundle.js"), withClassNames(bundle));
  for (const [index, module] of Object.values(ENTRIES).entries()) {
    // Each export is a plain assignment, so that Node.js detects its name for `import`, and `jest.spyOn` can replace
    // it.
    const lines = [
      `const entry = require("${pathFrom(module, "bundle.js")}").entry${index};`,
      'Object.defineProperty(exports, "__esModule", { value: true });',
      ...Object.keys(await import(FILES[index])).map((name) => `exports.${name} = entry.${name};`),
    ];
    await Bun.write(join(folder, `${module}.js`), `${lines.join("\n")}\n`);
  }
}

/**
 * Both builds share one set of declarations. It is CommonJS, since ES modules can refer to that, but not the reverse.
 */
async function buildSharedTypes(commonJs: string): Promise<void> {
  await buildTypes("client", Object.values(ENTRIES), [commonJs]);
  for (const module of Object.values(ENTRIES)) {
    await writeFile(join(OUTPUT, `${module}.d.ts`), `export * from "${pathFrom(module, `cjs/${module}.js`)}";\n`);
  }
}

/** `keelson/descriptors` is built separately, so that no other module can import its dependency. */
async function buildDescriptors(commonJs: string): Promise<void> {
  const entry = join(ROOT, "src/gen/descriptors.ts");
  const outdir = join(OUTPUT, "descriptors");
  const external = [PROTOBUF];
  const { outputs } = await Bun.build({ entrypoints: [entry], target: "browser", external });
  await Bun.write(join(OUTPUT, `${DESCRIPTORS}.js`), await outputs[0].text());
  const bundle = await bundleCommonJs(entry, { external, banner: 'require("../globals.js");' });
  await Bun.write(join(commonJs, `${DESCRIPTORS}.js`), bundle);
  await buildTypes("gen", ["descriptors"], [outdir, join(commonJs, "descriptors")]);
}

/**
 * Returns the conditional exports of a module. Bundlers ("module"), Bun and Deno can `require` an ES module, and
 * Node.js can `import` CommonJS. The repository's package.json has the same conditions.
 */
function conditionsOf(module: string): object {
  const esm = `./${module}.js`;
  const cjs = `./cjs/${module}.js`;
  // The descriptors are plain data, so a program may load both builds. Their build is chosen by `import` or `require`,
  // not by the runtime, to match the protobuf library on which they depend.
  const byRuntime = module === DESCRIPTORS ? {} : { bun: esm, deno: esm, module: esm, node: cjs };
  const types = { require: `./cjs/${module}.d.ts`, default: `./${module}.d.ts` };
  return { types, ...byRuntime, require: cjs, default: esm };
}

async function manifest(): Promise<object> {
  const { name, version, license } = JSON.parse(await readFile(join(ROOT, "package.json"), "utf8"));
  const entries = Object.entries({ ...ENTRIES, "./descriptors": DESCRIPTORS });
  return {
    name,
    version,
    description: "A client for Keelson and etcd, in browsers, Node, Bun and Deno",
    license,
    type: "module",
    sideEffects: false,
    engines: { node: ">=20.3" },
    // Any version is accepted, because npm would otherwise refuse to install the client into a project that uses
    // version 1 for something else.
    peerDependencies: { [PROTOBUF]: "*" },
    peerDependenciesMeta: { [PROTOBUF]: { optional: true } },
    exports: Object.fromEntries(entries.map(([name, module]) => [name, conditionsOf(module)])),
    // With `module: commonjs`, TypeScript 5 ignores `exports`.
    types: "./cjs/mod.d.ts",
    typesVersions: {
      "*": Object.fromEntries(entries.slice(1).map(([name, module]) => [name.slice(2), [`./cjs/${module}.d.ts`]])),
    },
  };
}

/** Returns the gzipped size of the bundle for a page that imports only `connect`. */
async function sizeOfPage(): Promise<number> {
  const entry = join(OUTPUT, "page.js");
  await writeFile(entry, 'import { connect } from "./mod.js"; globalThis.connect = connect;');
  const { outputs } = await Bun.build({ entrypoints: [entry], target: "browser", minify: true });
  await rm(entry);
  return gzipSync(await outputs[0].arrayBuffer()).length;
}

await rm(OUTPUT, { recursive: true, force: true });
await mkdir(OUTPUT, { recursive: true });
await buildModules();
const commonJs = await makeCommonJsFolder(OUTPUT);
await buildCommonJs(commonJs);
await buildDescriptors(commonJs);
await buildSharedTypes(commonJs);
await writeFile(join(OUTPUT, "package.json"), JSON.stringify(await manifest(), undefined, 2));
await copyFile(join(ROOT, "LICENSE"), join(OUTPUT, "LICENSE"));
await copyFile(join(ROOT, "docs/client.md"), join(OUTPUT, "README.md"));
console.log(
  `${relative(ROOT, OUTPUT)}: a page that imports connect loads ${((await sizeOfPage()) / 1000).toFixed(1)} KB (gzip)`,
);
