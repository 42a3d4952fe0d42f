/** etcd's own client, for both servers. */
import { programPath } from "../interop/tools.ts";
import { executeOrThrow } from "../processes/execute.ts";
import type { MemberProcess } from "../processes/member.ts";

/** A saturated member throttles the rewrite of its database, which then takes minutes for each gigabyte. */
const TIMEOUT_SECONDS = 300;

export function etcdctl(server: MemberProcess, args: string[]) {
  return executeOrThrow(
    programPath("etcdctl"),
    ["--endpoints", server.endpoint, "--command-timeout", `${TIMEOUT_SECONDS}s`, "--dial-timeout", "10s", ...args],
    { timeoutMs: 2 * TIMEOUT_SECONDS * 1000 },
  );
}

interface EndpointStatus {
  readonly Status: { readonly header: { readonly revision: number } };
}

export async function endpointStatus(server: MemberProcess): Promise<EndpointStatus["Status"]> {
  const { stdout } = await etcdctl(server, ["endpoint", "status", "-w", "json"]);
  return (JSON.parse(stdout) as EndpointStatus[])[0]!.Status;
}

/** Removes all revisions that are not the newest of their key; resolves when that is done. */
export async function compact(server: MemberProcess): Promise<void> {
  const { header } = await endpointStatus(server);
  await etcdctl(server, ["compact", String(header.revision), "--physical"]);
}
