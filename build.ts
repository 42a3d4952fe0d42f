/** `npm run build`: the executable for this machine, dist/keelson. */

import { mkdir, readFile, stat } from "node:fs/promises";
import { buildExecutable, readCommit } from "./src/build/executable.ts";
import { hashSources, recordBuild } from "./src/build/source_stamp.ts";

const OUTPUT = process.platform === "win32" ? "dist/keelson.exe" : "dist/keelson";

await mkdir("dist", { recursive: true });
const commit = await readCommit();
const sourceHash = hashSources();
const page = await buildExecutable(await readFile(process.execPath), OUTPUT, commit);
recordBuild(sourceHash);
const { size } = await stat(OUTPUT);
const kilobytes = (bytes: number) => `${(bytes / 1000).toFixed(1)} KB`;
console.log(`${OUTPUT}: ${(size / 1e6).toFixed(1)} MB, commit ${commit ?? "not recorded"}`);
console.log(
  `the console in it: ${kilobytes(page.firstScreen)} for the first screen, ${kilobytes(page.total)} in all, compressed`,
);
