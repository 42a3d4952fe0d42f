/** Decides the access mode of the web console at /console/, and loads its files. */

import { isLoopbackHost } from "../base/addresses.ts";
import type { ConsoleSetting } from "../api/mod.ts";
import { type PackedFile, packedFiles } from "../base/packed_files.ts";
import type { ConsoleFiles } from "../http/mod.ts";
import type { Member } from "../member/mod.ts";
import type { Config } from "../config/mod.ts";

/** The build of an executable defines this constant. */
declare const KEELSON_COMPILATION: "aot" | "jit" | undefined;

/** The file in the executable that holds the page (build/executable). */
const PACKED = "console.pack";

/**
 * By default the console may write only if authentication is enabled, or if only this machine can reach the client
 * port. Otherwise anyone who opens the page by accident could change everything.
 */
export function consoleSetting(config: Config, { facade }: Pick<Member, "facade">): ConsoleSetting {
  if (config.console !== "auto") return config.console;
  const isPrivate = [...config.listenClientUrls, ...config.listenClientHttpUrls].every(isOfThisMachine);
  return isPrivate || facade.access.isEnabled ? "on" : "read-only";
}

function isOfThisMachine({ scheme, host }: Config["listenClientUrls"][number]): boolean {
  return scheme.startsWith("unix") || isLoopbackHost(host);
}

/** Returns the console's files that are embedded in the executable. When run from the sources, it builds them. */
export async function consoleFiles(): Promise<ConsoleFiles> {
  // The build removes the code after this branch, so that no executable holds the console's builder.
  if (typeof KEELSON_COMPILATION === "string") {
    const packed = Bun.embeddedFiles.find((file) => (file as File).name === PACKED)!;
    return packedFiles(new Uint8Array(await packed.arrayBuffer()));
  }
  if (typeof Bun !== "undefined") {
    // The path is computed, because a literal import would bundle the builder into the npm package's server.
    const { buildConsole } = await import(new URL("../build/console.ts", import.meta.url).href) as {
      buildConsole: () => Promise<{ readonly files: readonly PackedFile[] }>;
    };
    return (await buildConsole()).files;
  }
  // On Deno, the builder runs in a child process. It needs Bun, which is installed with the other dependencies.
  const { execFile } = await import("node:child_process");
  const { promisify } = await import("node:util");
  const { fileURLToPath } = await import("node:url");
  const { findBun, ROOT } = await import(new URL("../package/runtime.js", import.meta.url).href) as {
    findBun: () => string;
    ROOT: string;
  };
  const builder = fileURLToPath(new URL("../build/console_pack.ts", import.meta.url));
  const { stdout } = await promisify(execFile)(findBun(), [builder], { cwd: ROOT, encoding: "buffer" });
  return packedFiles(new Uint8Array(stdout));
}
