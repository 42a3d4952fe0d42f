import { join } from "node:path";
import { Process } from "../../processes/process.ts";
import { builtExecutable } from "../../runner/executable.ts";

/** Runs `keelson console` while `visit` uses the link that it has printed. */
export async function withConsole(
  directory: string,
  flags: readonly string[],
  visit: (link: string) => Promise<void>,
): Promise<void> {
  const server = new Process(join(directory, "console.log")).launch([builtExecutable(), "console", ...flags]);
  try {
    await server.logs("link=");
    await visit(/http:\S+link=\S+/.exec(server.log())![0]);
  } finally {
    await server.stop();
  }
}
