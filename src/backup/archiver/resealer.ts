/**
 * One pass over an archive that encrypts each object of a retired key again, with the current key. An object is replaced
 * atomically, under its own name and with the same content. So readers notice nothing, and a pass may end anywhere.
 */

import type { Clock } from "../../io/clock.ts";
import { unlessDamaged } from "../error.ts";
import { forEachIn, takeInventory } from "../inventory.ts";
import type { Keyring } from "../keyring.ts";
import type { ArchiveParts } from "../timeline.ts";

/** A step begins no batch after this time, since a base that is due waits for the step. */
const STEP_MS = 10_000;

export class Resealer {
  /** The key that was current when the pass began. */
  readonly key: string;
  resealedCount = 0;
  readonly #parts: ArchiveParts & { readonly clock: Clock };
  readonly #keyring: Keyring;
  readonly #retired: readonly string[];
  /** The remaining batches, in reverse order; undefined before the first step. */
  #batches: string[][] | undefined;
  /** The contents of objects whose replacement has failed. If the store has damaged one, this is the only copy. */
  readonly #unconfirmed = new Map<string, Uint8Array>();

  /** Only objects of the `retired` keys are replaced. Any other key may be newer than this archiver knows. */
  constructor(parts: ArchiveParts & { readonly clock: Clock }, keyring: Keyring, retired: readonly string[]) {
    this.key = keyring.current;
    this.#parts = parts;
    this.#keyring = keyring;
    this.#retired = retired;
  }

  get isDone(): boolean {
    return this.#batches?.length === 0;
  }

  /** Continues the pass. After a rejection it may be called again. It must not run while expired objects are removed. */
  async step(): Promise<void> {
    const { clock } = this.#parts;
    const batches = this.#batches ??= (await takeInventory(this.#parts)).reverse();
    const untilMs = clock.monotonicMs() + STEP_MS;
    while (batches.length > 0 && clock.monotonicMs() < untilMs) {
      await forEachIn(batches.at(-1)!, (name) => this.#reseal(name));
      batches.pop();
    }
  }

  async #reseal(name: string): Promise<void> {
    let data: Uint8Array | undefined;
    const opened = await unlessDamaged(this.#keyring.sealing.open(name), ({ message }) => {
      data = this.#unconfirmed.get(name);
      if (data === undefined) this.#parts.log.warn("cannot encrypt an object again", { "error": message });
    });
    if (opened !== undefined && this.#retired.includes(opened.key)) data = opened.data;
    if (data !== undefined) {
      this.#unconfirmed.set(name, data);
      await this.#keyring.seal(name, data, this.key);
      this.resealedCount++;
    }
    this.#unconfirmed.delete(name);
  }
}
