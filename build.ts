/** `npm run build`: the executable for this machine, dist/keelson. `--jit` builds it for the JIT compiler. */

import { mkdir, readFile, stat } from "node:fs/promises";
import { parseArgs } from "node:util";
import { readInstalledCrc32cLibrary } from "./src/build/crc32c_library.ts";
import { buildExecutable, readCommit } from "./src/build/executable.ts";

const OUTPUT = process.platform === "win32" ? "dist/keelson.exe" : "dist/keelson";

const { values } = parseArgs({ options: { jit: { type: "boolean", default: process.platform !== "linux" } } });
const compilation = values.jit ? "jit" : "aot";

await mkdir("dist", { recursive: true });
const commit = await readCommit();
const crc32cLibrary = process.platform === "linux" ? await readInstalledCrc32cLibrary() : undefined;
const page = await buildExecutable(await readFile(process.execPath), OUTPUT, { compilation, commit, crc32cLibrary });
const { size } = await stat(OUTPUT);
const kilobytes = (bytes: number) => `${(bytes / 1000).toFixed(1)} KB`;
console.log(
  `${OUTPUT}: ${(size / 1e6).toFixed(1)} MB, ${compilation.toUpperCase()}, commit ${commit ?? "not recorded"}`,
);
console.log(
  `the console in it: ${kilobytes(page.firstScreen)} for the first screen, ${kilobytes(page.total)} in all, compressed`,
);
