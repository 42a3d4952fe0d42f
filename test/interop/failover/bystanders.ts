/** Runs test/interop/bystanders: etcd's Go client with all endpoints, its defaults and no retries. */
import { executeOrThrow } from "../../processes/execute.ts";
import { programPath } from "../tools.ts";
import type { CallRecord } from "./load.ts";

/** The program ends itself if this process does. */
const TIMEOUT_MS = 3_600_000;

/** Returns the calls that were made beside `work`, of the kinds put, get and event. Throws if a put was lost or applied twice. */
export async function bystanders(
  urls: readonly string[],
  flags: readonly string[],
  work: () => Promise<unknown>,
): Promise<CallRecord[]> {
  let worked: Promise<unknown> | undefined;
  const execution = executeOrThrow(programPath("bystanders"), ["-endpoints", urls.join(), ...flags], {
    timeoutMs: TIMEOUT_MS,
    onLine: async (line) => line === "ready" ? await (worked = work()).then(() => "\n", () => "\n") : undefined,
  });
  const { stdout } = await execution.finally(() => worked);
  return JSON.parse(stdout.slice("ready\n".length));
}
