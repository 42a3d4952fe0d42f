/** Outside clients of a cluster with a secret. They use the files that `Cluster.issue` has put into a folder. */
import { execute, type Execution } from "../../processes/execute.ts";
import type { Context } from "../context.ts";
import { programPath } from "../tools.ts";
import { type Cluster, PATIENT } from "./cluster.ts";
import { Traffic } from "./traffic.ts";

/** Without a user, etcdctl gets only the CA. */
export function etcdctlWith(
  cluster: Cluster,
  folder: string,
  user: string | undefined,
  ...args: string[]
): Promise<Execution> {
  const path = (name: string) => cluster.path(folder, name);
  const own = user === undefined ? [] : [`--cert=${path(user)}.crt`, `--key=${path(user)}.key`];
  const flags = [`--endpoints=${cluster.endpoints}`, `--cacert=${path("ca.crt")}`, ...own, ...PATIENT];
  return execute(programPath("etcdctl"), [...flags, ...args]);
}

/** Load by Go's client: with the files of the user "client" in `folder`, or in cleartext. */
export function startTraffic(
  context: Context,
  cluster: Cluster,
  folder?: string,
  ...flags: string[]
): Promise<Traffic> {
  const clientEnvironment: Record<string, string> = folder === undefined ? {} : { TRAFFIC_TLS: cluster.path(folder) };
  return Traffic.start(context, { endpoints: cluster.endpoints, clientEnvironment }, ["--workers", "2", ...flags]);
}
