/**
 * The keys of an encrypted archive. The archive decides which key is current: it is the one that opens archive.json. A
 * key file only supplies keys, so members whose files differ still encrypt with the same key.
 *
 * A rotation (archiver/key_rotation.ts) takes archive.json through these states (frozen):
 *
 *     encrypted with the old key    {"format":2}
 *     encrypted with the new key    {"format":3,"earlierKeys":["<old key>"]}     objects have either key
 *     encrypted with the new key    {"format":2}                                 all objects have the new key
 *
 * So the current key alone always opens the whole archive, even if the old one is removed from a file too early.
 * Releases up to 0.11.0 know only one key, and refuse format 3.
 */

import { equalBytes, utf8 } from "../base/bytes.ts";
import { ObjectsError, type Sealing } from "../io/objects.ts";
import { KeyError, unlessDamaged } from "./error.ts";
import { encodeJson, FORMAT } from "./format.ts";
import { ARCHIVE_NAME, parseRotationName, type Rotation, rotationName, ROTATIONS } from "./names.ts";
import type { ArchiveParts } from "./timeline.ts";

/** The format that archive.json names while objects have different keys. */
export const ROTATING_FORMAT = 3;
const FINGERPRINT_DIGITS = 8;

/** Returns the content of archive.json. */
export function encodeRoot(earlierKeys: readonly string[] = []): Uint8Array {
  return encodeJson(earlierKeys.length === 0 ? { format: FORMAT } : { format: ROTATING_FORMAT, earlierKeys });
}

export class Keyring {
  readonly sealing: Sealing;
  readonly #parts: ArchiveParts;
  #listed: readonly string[];
  #current: string;
  #earlier: readonly string[] = [];

  /** `sealing` has the keys of the key file. */
  constructor(parts: ArchiveParts, sealing: Sealing) {
    this.sealing = sealing;
    this.#parts = parts;
    this.#listed = sealing.keys;
    this.#current = sealing.keys[0];
  }

  /** The keys of the key file, oldest first. */
  get listed(): readonly string[] {
    return this.#listed;
  }

  /** The key that encrypts new objects. It stays in use if the key file loses it. */
  get current(): string {
    return this.#current;
  }

  /** The keys that archive.json holds, because a rotation has not finished. */
  get earlier(): readonly string[] {
    return this.#earlier;
  }

  /** Names a key in messages and in the names of objects (frozen). */
  fingerprintOf(key: string): string {
    return this.#parts.crypto.sha256(utf8(key)).toHex().slice(0, FINGERPRINT_DIGITS);
  }

  setListed(keys: readonly string[]): void {
    this.#listed = keys;
    this.adopt(this.#current, this.#earlier);
  }

  /** Uses the keys that the archive has been found to have. */
  adopt(current: string, earlier: readonly string[]): void {
    this.#current = current;
    this.#earlier = earlier;
    this.sealing.use([...new Set([current, ...this.#listed, ...earlier])]);
  }

  /**
   * Chooses the key of a new archive. That is the newest one: an earlier one may have leaked, and a store without
   * overwrites could never replace it. A member that lacks the key warns, and stores nothing until it has it.
   */
  adoptForNewArchive(): void {
    this.adopt(this.#listed.at(-1)!, []);
  }

  /**
   * Finds the current key of an archive whose archive.json cannot be read. Without a recorded rotation, it is the key of
   * the object `proof`. Rejects with KeyError if the archive was rotated to an unknown key: archive.json then only seems
   * damaged, and the objects that still have the old key would pass for the whole archive.
   */
  async adoptWithoutRoot(proof: string | undefined): Promise<void> {
    const last = (await this.#rotations()).at(-1);
    const key = last === undefined
      ? proof && (await this.sealing.open(proof))?.key
      : this.sealing.keys.find((key) => this.fingerprintOf(key) === last.to);
    if (key !== undefined) this.adopt(key, this.#earlier.filter((other) => other !== key));
    else if (last !== undefined) {
      throw new KeyError(
        `cannot read ${this.#parts.objects.address}: its key was rotated to key ${last.to}, which the key file lacks\n` +
          "Pass a --backup-key-file with that key. The members that store this backup have it in theirs.",
      );
    }
  }

  /** Returns the known keys that rotations have replaced. No rotation returns to one of them. */
  async retired(): Promise<string[]> {
    const replaced = new Set((await this.#rotations()).map(({ from }) => from));
    return this.sealing.keys.filter((key) =>
      key !== this.#current && (this.#earlier.includes(key) || replaced.has(this.fingerprintOf(key)))
    );
  }

  /** Returns the key to which the key file asks to rotate, if there is one. */
  wanted(retired: readonly string[]): string | undefined {
    const last = this.#listed.at(-1)!;
    const isNew = last !== this.#current && !retired.includes(last);
    return isNew && this.#listed.includes(this.#current) ? last : undefined;
  }

  /** Makes `key` the current key, in one atomic write. */
  async beginRotation(key: string): Promise<void> {
    await this.#storeRoot(key, [...this.#earlier, this.#current]);
  }

  /** Records an unfinished rotation where it can be seen without any key, unless that has been done. */
  async recordRotation(): Promise<void> {
    if (this.#earlier.length === 0) return;
    const last = (await this.#rotations()).at(-1);
    const [from, to] = [this.#earlier.at(-1)!, this.#current].map((key) => this.fingerprintOf(key));
    if (last?.to === to) return;
    await this.#parts.objects.create(rotationName({ number: (last?.number ?? 0) + 1, from, to }), encodeJson({}));
  }

  /** Removes the earlier keys from archive.json. Call it once no object needs them. */
  async endRotation(): Promise<void> {
    await this.#storeRoot(this.#current, []);
  }

  /** Replaces an object, and reads it back. */
  async seal(name: string, data: Uint8Array, key: string): Promise<void> {
    await this.sealing.seal(name, data, key);
    const stored = await unlessDamaged(this.sealing.open(name));
    if (stored?.key === key && equalBytes(stored.data, data)) return;
    throw new ObjectsError("away", `${this.#parts.objects.address} did not return ${name} as it was written`);
  }

  async #storeRoot(current: string, earlier: readonly string[]): Promise<void> {
    await this.seal(ARCHIVE_NAME, encodeRoot(earlier), current);
    this.adopt(current, earlier);
  }

  async #rotations(): Promise<Rotation[]> {
    return (await this.#parts.objects.list(ROTATIONS)).flatMap(({ name }) => parseRotationName(name) ?? []);
  }
}
