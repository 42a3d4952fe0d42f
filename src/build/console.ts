/** Builds the console (src/console) into the files that a server hands out below /console/. */

import { basename, extname, join } from "node:path";
import { gzipSync } from "node:zlib";
import type { PackedFile } from "../base/packed_files.ts";

const PAGE = join(import.meta.dirname, "../console/index.html");

const SIZES_MAX: ConsoleSizes = { firstScreen: 127_000, total: 330_000 };

const TYPES: Readonly<Record<string, string>> = {
  ".css": "text/css; charset=utf-8",
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".svg": "image/svg+xml",
};

/** Gzipped sizes in bytes. */
export interface ConsoleSizes {
  /** The size of the files that the browser loads before it shows anything. */
  readonly firstScreen: number;
  readonly total: number;
}

export interface BuiltConsole {
  readonly files: readonly PackedFile[];
  readonly sizes: ConsoleSizes;
}

/** Bundles and compresses the web console's files. Throws if the build fails or they exceed their size limits. */
export async function buildConsole(): Promise<BuiltConsole> {
  const { outputs } = await Bun.build({
    entrypoints: [PAGE],
    target: "browser",
    // Set the JSX options here, because Bun ignores tsconfig.json when this package is installed in node_modules.
    jsx: { runtime: "automatic", importSource: "preact", development: false },
    splitting: true,
    minify: true,
    define: { "process.env.NODE_ENV": '"production"' },
    naming: { entry: "[name].[ext]", chunk: "[name]-[hash].[ext]", asset: "[name]-[hash].[ext]" },
  });
  const files: PackedFile[] = [];
  const texts = new Map<string, string>();
  for (const output of outputs) {
    const name = basename(output.path);
    const type = TYPES[extname(name)];
    if (type === undefined) throw new Error(`the console has a file of a kind that is not expected: ${name}`);
    files.push({ name, type, gzip: gzipSync(await output.arrayBuffer(), { level: 9 }) });
    texts.set(name, await output.text());
  }
  const sizeOf = (some: readonly PackedFile[]): number => some.reduce((sum, { gzip }) => sum + gzip.length, 0);
  const needed = neededAtFirst(texts);
  const firstScreen = sizeOf(files.filter(({ name }) => needed.has(name)));
  const total = sizeOf(files);
  check("its first screen", firstScreen, SIZES_MAX.firstScreen);
  check("all of it", total, SIZES_MAX.total);
  return { files, sizes: { firstScreen, total } };
}

/** Returns index.html and all files that it imports statically, directly or indirectly. */
function neededAtFirst(texts: ReadonlyMap<string, string>): Set<string> {
  const needed = new Set(["index.html"]);
  for (const name of needed) {
    const text = texts.get(name)!;
    const references = text.matchAll(/(?:\bfrom|\bimport|\b(?:src|href)=)\s*"\.\/([^"]+)"/g);
    for (const [, other] of references) if (texts.has(other)) needed.add(other);
  }
  return needed;
}

function check(what: string, size: number, sizeMax: number): void {
  if (size <= sizeMax) return;
  throw new Error(`the console has become too large: ${what} takes ${size} bytes, and may take ${sizeMax}`);
}
