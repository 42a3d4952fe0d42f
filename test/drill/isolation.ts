/**
 * The lives run in network, mount and PID namespaces of their own. So their traffic reaches nothing else, and their
 * processes and volumes vanish however the drill ends.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { MemoryCgroup } from "../bench/memory_cgroup.ts";
import { delay } from "../robustness/server.ts";
import { cgroupNameOf } from "./site/machine.ts";
import { CLONE_INDEX } from "./site/site.ts";

const VARIABLE = "KEELSON_DRILL_ID";
const EXIT_MS = 1000;

/** Differs between the drills of one machine. Undefined outside the namespaces. */
export const DRILL_ID: number | undefined = process.env[VARIABLE] === undefined ? undefined : +process.env[VARIABLE];

/** Runs Bun with these arguments in the namespaces, and returns its exit status. */
export async function isolate(args: readonly string[]): Promise<number> {
  const namespaces = ["--net", "--mount", "--pid", "--mount-proc", "--kill-child"];
  const script = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"];
  const child = spawn("unshare", [...namespaces, ...script, process.execPath, ...args], {
    stdio: "inherit",
    env: { ...process.env, [VARIABLE]: String(process.pid) },
  });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill("SIGKILL"));
  const [status] = await once(child, "exit") as [number | null];
  if (status !== null) return status;
  // Only cgroups outlive the namespaces.
  await delay(EXIT_MS);
  for (let index = 0; index <= CLONE_INDEX; index++) MemoryCgroup.remove(cgroupNameOf(process.pid, index));
  return 1;
}
