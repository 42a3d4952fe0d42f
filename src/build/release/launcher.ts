/** The entry point of `npx @keelson/server`. It runs the executable from the package for this machine's platform. */

import process from "node:process";
import { fileURLToPath } from "node:url";
import { runInForeground } from "../../package/foreground.js";

const system = `${process.platform === "win32" ? "windows" : process.platform}-${process.arch}`;
const program = process.platform === "win32" ? "keelson.exe" : "keelson";

/** Prefers the package for this system's libc, since older versions of npm install both the glibc and the musl one. */
function findExecutable(): string | undefined {
  const { header } = process.report.getReport() as { header?: { glibcVersionRuntime?: string } };
  const names = [system, `${system}-musl`];
  if (header?.glibcVersionRuntime === undefined) names.reverse();
  for (const name of names) {
    try {
      return fileURLToPath(import.meta.resolve(`@keelson/server-${name}/${program}`));
    } catch {
      // This package is not installed, so try the next.
    }
  }
  return undefined;
}

const executable = findExecutable();
if (executable === undefined) {
  console.error(
    `keelson: there is no package @keelson/server-${system}. Either there is none for this system, or npm was told to leave out ` +
      "optional dependencies.",
  );
  process.exit(1);
}
runInForeground(executable, process.argv.slice(2));
