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

export class FileAges {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #startMs: number;
  /** The monotonic time at which each file had the age 0, by the time in its name. Undefined until the first update. */
  #bornMs: ReadonlyMap<number, number> | undefined;

  constructor(logPath: string, clock: Clock) {
    this.#path = join(dirname(logPath), `.${basename(logPath)}.ages`);
    this.#clock = clock;
    this.#startMs = clock.monotonicMs();
  }

  /** Returns the ages of the files with these times in their names, and saves them. A failure only delays a removal. */
  async update(timesMs: readonly number[]): Promise<number[]> {
    const known = this.#bornMs ?? await this.#load();
    const nowMs = this.#clock.monotonicMs();
    const bornMs = this.#bornMs = new Map(timesMs.map((ms) => [ms, known.get(ms) ?? nowMs]));
    const ages = timesMs.map((ms) => [ms, Math.floor(nowMs - bornMs.get(ms)!)]);
    await this.#save(ages).catch(() => {});
    return ages.map(([, ageMs]) => ageMs);
  }

  async #load(): Promise<Map<number, number>> {
    const saved = parseObject(await readFile(this.#path, "utf8").catch(() => "")) ?? {};
    const valid = Object.entries(saved).filter(([, ageMs]) => Number.isSafeInteger(ageMs) && Number(ageMs) >= 0);
    return new Map(valid.map(([ms, ageMs]) => [Number(ms), this.#startMs - Number(ageMs)]));
  }

  async #save(ages: readonly number[][]): Promise<void> {
    if (ages.length === 0) return await rm(this.#path, { force: true });
    await writeFile(`${this.#path}.tmp`, JSON.stringify(Object.fromEntries(ages)), { mode: 0o600 });
    await rename(`${this.#path}.tmp`, this.#path);
  }
}
