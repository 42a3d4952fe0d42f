/**
 * The ages of the audit log's old files, in the member's summed running time. The times in their names would let a wrong
 * clock remove them early, or remove the newest first.
 *
 * For `audit.log` they are kept in `.audit.log.ages`, as a JSON object from the time in a file's name to its age, both in
 * milliseconds (frozen). A file that is not listed there begins to age when it is first seen.
 */

import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { parseObject } from "../../base/text/json_text.ts";
import type { Clock } from "../../io/clock.ts";
import { RunningTime } from "../../io/running_time.ts";

export class FileAges {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #uptime: RunningTime;
  /** The age of each file, by the time in its name. Undefined until the first update. */
  #ages: ReadonlyMap<number, RunningTime> | undefined;

  constructor(logPath: string, clock: Clock) {
    this.#path = join(dirname(logPath), `.${basename(logPath)}.ages`);
    this.#clock = clock;
    this.#uptime = new RunningTime(clock);
  }

  /** Returns the ages of the files with these times in their names, and saves them. A failure only delays a removal. */
  async update(timesMs: readonly number[]): Promise<number[]> {
    const known = this.#ages ?? await this.#load();
    this.#ages = new Map(timesMs.map((ms) => [ms, known.get(ms) ?? new RunningTime(this.#clock)]));
    const ages = timesMs.map((ms) => [ms, Math.floor(this.#ages!.get(ms)!.ms)]);
    await this.#save(ages).catch(() => {});
    return ages.map(([, ageMs]) => ageMs);
  }

  async #load(): Promise<Map<number, RunningTime>> {
    const saved = parseObject(await readFile(this.#path, "utf8").catch(() => "")) ?? {};
    const valid = Object.entries(saved).filter(([, ageMs]) => Number.isSafeInteger(ageMs) && Number(ageMs) >= 0);
    return new Map(valid.map(([ms, ageMs]) => [Number(ms), this.#uptime.after(Number(ageMs))]));
  }

  async #save(ages: readonly number[][]): Promise<void> {
    if (ages.length === 0) return await rm(this.#path, { force: true });
    await writeFile(`${this.#path}.tmp`, JSON.stringify(Object.fromEntries(ages)), { mode: 0o600 });
    await rename(`${this.#path}.tmp`, this.#path);
  }
}
