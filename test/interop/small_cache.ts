/** Runs a case with a value cache of a few values, so that most large values are read from the database file. */
import { join } from "node:path";
import { delay } from "../harness/until.ts";
import { execute } from "../processes/execute.ts";

/** Only a checkpoint lets values leave memory, so there is one every few entries. */
export const SMALL_CACHE_FLAGS: readonly string[] = ["--value-cache-bytes", "8192", "--snapshot-count", "20"];

const LOOK_INTERVAL_MS = 100;

/**
 * Watches a member while `work` runs, also across its restarts. Throws if no value was read from the file, or if a read
 * blocked the member. The file is dropped from the page cache again and again, or hardly any read would be asynchronous.
 */
export async function withColdReads<T>(url: string, dataDirectory: string, work: Promise<T>): Promise<T> {
  let isOver = false;
  let missesMax = 0;
  let blockingMax = 0;
  void work.catch(() => {}).then(() => isOver = true);
  while (!isOver) {
    // It fails while there is no file, and with a dd that is not GNU's. The member's reads are then merely faster.
    await execute("dd", [`if=${join(dataDirectory, "member/snap/db")}`, "iflag=nocache", "count=0"]);
    const signal = AbortSignal.timeout(5000);
    const page = await fetch(`${url}/metrics`, { signal }).then((response) => response.text()).catch(() => "");
    const valueOf = (name: string) => Number(new RegExp(`^${name} (.*)$`, "m").exec(page)?.[1] ?? 0);
    missesMax = Math.max(missesMax, valueOf("keelson_value_cache_misses_total"));
    blockingMax = Math.max(blockingMax, valueOf("keelson_value_blocking_reads_total"));
    await delay(LOOK_INTERVAL_MS);
  }
  const result = await work;
  if (missesMax === 0) throw new Error("no value was read from the database file");
  if (blockingMax > 0) throw new Error(`${blockingMax} reads blocked the member`);
  return result;
}
