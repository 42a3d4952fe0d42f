/** Runs test/interop/bystanders: etcd's Go client with all endpoints, its defaults and no retries. */
import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import { expectSound, judgeHistory } from "../history/verdict.ts";
import { programPath } from "../tools.ts";
import type { CallRecord } from "./load.ts";

/** The program ends itself if this process does. */
const TIMEOUT_MS = 3_600_000;

/**
 * Returns the calls that were made beside `work`, of the kinds put, get and event. Throws if their history, which it
 * writes into `directory`, has a violation.
 */
export async function bystanders(
  directory: string,
  urls: readonly string[],
  flags: readonly string[],
  work: () => Promise<unknown>,
): Promise<CallRecord[]> {
  const path = join(directory, "bystanders.jsonl");
  let worked: Promise<unknown> | undefined;
  const execution = executeOrThrow(programPath("bystanders"), ["-endpoints", urls.join(), "-history", path, ...flags], {
    timeoutMs: TIMEOUT_MS,
    onLine: async (line) => line === "ready" ? await (worked = work()).then(() => "\n", () => "\n") : undefined,
  });
  const { stdout } = await execution.finally(() => worked);
  expectSound(await judgeHistory(path), ["writes"]);
  return JSON.parse(stdout.slice("ready\n".length));
}
