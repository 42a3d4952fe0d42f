/** The server under test, and ways to run it. */
import { join } from "node:path";
import type { MemberProcess } from "../processes/member.ts";
import { PROJECT_DIRECTORY } from "../runner/mod.ts";

/** A single member, or a member of a cluster. */
export type Server = MemberProcess;

/** A wrapper for a server that may have so many file descriptors. */
export function withDescriptors(count: number): string[] {
  return ["sh", "-c", `ulimit -n ${count} && exec "$@"`, "sh"];
}

/** The sources of this checkout, run by the Bun that is installed with them. */
export function sourceCommand(): string[] {
  return [join(PROJECT_DIRECTORY, "node_modules", ".bin", "bun"), join(PROJECT_DIRECTORY, "src", "main.ts")];
}
