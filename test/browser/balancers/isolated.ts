/** Runs a scenario with balancers in a network namespace of its own, so that it can use fixed ports. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { HAPROXY, NGINX } from "../../interop/reverse_proxies.ts";
import { ip } from "../../robustness/pods/pod.ts";
import type { PodContext } from "../../robustness/pods/pod_network.ts";
import { builtExecutable, type Requirement, ROOT_USER } from "../../runner/mod.ts";
import { streamModule } from "./balancers.ts";

const INSIDE = "KEELSON_TEST_IS_ISOLATED";

/** Executes this program again in the namespace, and exits with its result. A failure keeps the logs. */
export async function runIsolated(
  needs: readonly Requirement[],
  run: (context: PodContext) => Promise<void>,
): Promise<never> {
  if (process.env[INSIDE] === undefined) {
    // Nothing can be installed from inside the namespace.
    for (const requirement of [ROOT_USER, HAPROXY.program, NGINX.program, ...needs]) await requirement.provide();
    streamModule();
    builtExecutable();
    const env = { ...process.env, no_proxy: "*", NO_PROXY: "*", [INSIDE]: "1" };
    const child = Bun.spawn(["unshare", "--net", ...process.argv], { env, stdout: "inherit" });
    process.on("SIGTERM", () => child.kill());
    process.exit(await child.exited);
  }

  await ip(["link", "set", "lo", "up"]);
  const directory = mkdtempSync(join(tmpdir(), "keelson-balancers-"));
  const cleanups: (() => unknown)[] = [];
  const interrupted = new Promise<string>((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => resolve(signal));
  });
  const running = run({ directory, id: 1, onEnd: (cleanup) => void cleanups.unshift(cleanup) });
  const problem = await Promise.race([running, interrupted]).catch((error) => Bun.inspect(error));
  for (const cleanup of cleanups) await cleanup();
  if (problem !== undefined) {
    console.error(`\nFAILED\n${problem}\nThe logs are in ${directory}`);
    process.exit(1);
  }
  rmSync(directory, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 });
  process.exit(0);
}
