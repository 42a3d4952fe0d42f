/**
 * Wraps an object store for long-running reads. Each request already retries for a short time; this waits out a longer
 * outage, and then resumes with the object that failed, so that a restore does not lose what it has loaded.
 */

import { Backoff } from "../../base/time/backoff.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { type Objects, ObjectsError, type StoredObject } from "../../io/objects.ts";
import { type Console, Interruption } from "../../terminal/command_line/mod.ts";
import { pause } from "../../io/system/clock/mod.ts";

const OUTAGE_MS_MAX = 900_000;
const PAUSE_MS = 1000;
const PAUSE_MS_MAX = 30_000;

export class PatientObjects implements Objects {
  readonly address: string;
  readonly #objects: Objects;
  readonly #console: Pick<Console, "error" | "onInterrupt">;
  /** Outages are waited out only after a first response. Until then, a misconfiguration is the more likely cause. */
  #hasResponded = false;
  #waitingCount = 0;

  constructor(objects: Objects, console: Pick<Console, "error" | "onInterrupt">) {
    this.address = objects.address;
    this.#objects = objects;
    this.#console = console;
  }

  read(name: string, sizeMax?: number): Promise<Uint8Array | undefined> {
    return this.#persist(() => this.#objects.read(name, sizeMax));
  }

  list(prefix: string, after?: string, countMax?: number): Promise<StoredObject[]> {
    return this.#persist(() => this.#objects.list(prefix, after, countMax));
  }

  folders(prefix: string): Promise<string[]> {
    return this.#persist(() => this.#objects.folders(prefix));
  }

  create(name: string, data: Uint8Array): Promise<boolean> {
    return this.#objects.create(name, data);
  }

  replace(name: string, data: Uint8Array): Promise<void> {
    return this.#objects.replace(name, data);
  }

  remove(name: string): Promise<void> {
    return this.#objects.remove(name);
  }

  async #persist<T>(request: () => Promise<T>): Promise<T> {
    const untilMs = performance.now() + OUTAGE_MS_MAX;
    for (const backoff = new Backoff(PAUSE_MS, PAUSE_MS_MAX);;) {
      try {
        const result = await request();
        this.#hasResponded = true;
        return result;
      } catch (error) {
        const isOutage = error instanceof ObjectsError && error.kind === "away" && this.#hasResponded;
        if (!isOutage || performance.now() >= untilMs) throw error;
        const pauseMs = backoff.next();
        if (this.#waitingCount === 0) {
          this.#console.error(`${error.message}\nResuming in ${formatDuration(pauseMs)}; Ctrl-C gives up.\n`);
        }
        await this.#wait(pauseMs);
      }
    }
  }

  async #wait(ms: number): Promise<void> {
    const interruption = new Interruption(this.#console);
    this.#waitingCount++;
    await pause(ms, interruption.signal);
    this.#waitingCount--;
    interruption.release();
    interruption.check();
  }
}
