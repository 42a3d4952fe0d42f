/** The server under test, and ways to run it. */
import type { MemberProcess } from "../processes/member.ts";

/** A single member, or a member of a cluster. */
export type Server = MemberProcess;

/** A wrapper that limits a server to `count` file descriptors. */
export function withDescriptors(count: number): string[] {
  return ["sh", "-c", `ulimit -n ${count} && exec "$@"`, "sh"];
}
