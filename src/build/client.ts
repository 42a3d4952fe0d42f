/**
 * `npm run build` also makes dist/client, the npm package of the client (src/client): ES modules with their types. A program that
 * imports a part of it gets only that part, and nothing of the server. An argument names another folder.
 */

import { copyFile, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, relative, resolve } from "node:path";
import process from "node:process";
import { gzipSync } from "node:zlib";
import { buildTypes } from "./types.ts";

const ROOT = join(import.meta.dirname, "../..");
const OUTPUT = resolve(process.argv[2] ?? join(ROOT, "dist/client"));
const SOURCES = join(ROOT, "src/client");
/** Modules of the client, by what stands behind the package's name where they are imported. */
const ENTRIES: Readonly<Record<string, string>> = { ".": "mod", "./grpc": "grpc/mod", "./messages": "messages/mod" };
const FILES = Object.values(ENTRIES).map((module) => join(SOURCES, `${module}.ts`));
const PROTOBUF = "@bufbuild/protobuf";

async function buildModules(): Promise<void> {
  const { outputs } = await Bun.build({
    entrypoints: FILES,
    root: SOURCES,
    outdir: OUTPUT,
    target: "browser",
    external: ["node:*"],
    splitting: true,
  });
  // The bundler numbers the classes that a chunk exports, and runtimes print their names: "EtcdError2".
  for (const { path } of outputs) {
    const text = await readFile(path, "utf8");
    const named = '$&\n  static { Object.defineProperty(this, "name", { value: "$1" }); }';
    await writeFile(path, text.replace(/^class ([A-Za-z]+)\d+ (?:extends \w+ )?\{/gm, named));
  }
}

/** `keelson/descriptors` is built separately, so that no other module can import its dependency. */
async function buildDescriptors(): Promise<void> {
  const outdir = join(OUTPUT, "descriptors");
  await Bun.build({
    entrypoints: [join(ROOT, "src/gen/descriptors.ts")],
    outdir,
    target: "browser",
    external: [PROTOBUF],
  });
  await buildTypes("gen", ["descriptors"], outdir);
}

async function manifest(): Promise<object> {
  const { name, version, license } = JSON.parse(await readFile(join(ROOT, "package.json"), "utf8"));
  return {
    name,
    version,
    description: "A client for Keelson and etcd, in browsers, Node, Bun and Deno",
    license,
    type: "module",
    sideEffects: false,
    engines: { node: ">=20.3" },
    // Any version: npm would otherwise refuse to install the client into a project that uses version 1 for something else.
    peerDependencies: { [PROTOBUF]: "*" },
    peerDependenciesMeta: { [PROTOBUF]: { optional: true } },
    exports: Object.fromEntries(
      Object.entries({ ...ENTRIES, "./descriptors": "descriptors/descriptors" }).map(([name, module]) => [
        name,
        { types: `./${module}.d.ts`, default: `./${module}.js` },
      ]),
    ),
  };
}

/** Bytes that a bundler makes of the package for a page, compressed. */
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
await buildDescriptors();
await buildTypes("client", Object.values(ENTRIES), OUTPUT);
await writeFile(join(OUTPUT, "package.json"), JSON.stringify(await manifest(), undefined, 2));
await copyFile(join(ROOT, "LICENSE"), join(OUTPUT, "LICENSE"));
await copyFile(join(ROOT, "docs/client.md"), join(OUTPUT, "README.md"));
console.log(
  `${relative(ROOT, OUTPUT)}: a page that imports connect loads ${((await sizeOfPage()) / 1000).toFixed(1)} KB (gzip)`,
);
