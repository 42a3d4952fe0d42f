/**
 * `npm run build:client`: the client's package, in dist. A release packs the same files with GNU tar, which only Linux
 * has.
 */

import { $ } from "bun";
import { glob, mkdir, mkdtemp, rm } from "node:fs/promises";
import { join, relative, sep } from "node:path";
import { KEELSON_VERSION } from "../base/version.ts";

const OUTPUT = join(import.meta.dirname, "../../dist");
const ARCHIVE = join(OUTPUT, `keelson-client-${KEELSON_VERSION}.tgz`);

await mkdir(OUTPUT, { recursive: true });
const contents = await mkdtemp(join(OUTPUT, "client-"));
try {
  await $`${process.execPath} ${join(import.meta.dirname, "client.ts")} ${contents}`.quiet();
  const files: Record<string, Uint8Array> = {};
  for await (const path of glob("**", { cwd: contents })) {
    const file = Bun.file(join(contents, path));
    if ((await file.stat()).isFile()) files[`package/${path.replaceAll(sep, "/")}`] = await file.bytes();
  }
  await Bun.write(ARCHIVE, await new Bun.Archive(files, { compress: "gzip" }).bytes());
} finally {
  await rm(contents, { recursive: true, force: true });
}
console.log(relative(".", ARCHIVE));
