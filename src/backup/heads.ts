/**
 * The record of who owns an archive (frozen). The heads are numbered objects, and the highest one is in force. An
 * archiver takes the archive by creating the next one, so of two that try at once, only one succeeds.
 *
 * A head is one line of JSON, whose `checksum` covers the other fields. It is complete by itself, so a reader needs no
 * earlier one. Releases up to 0.11.0 neither write nor read heads.
 */

import * as v from "valibot";
import { equalBytes } from "../base/bytes.ts";
import { DamagedObjectError, unlessDamaged } from "./error.ts";
import { encodeJson, readJson } from "./format.ts";
import { headName, HEADS, numberOf } from "./names.ts";
import type { ArchiveParts } from "./timeline.ts";

const Folders = v.pipe(v.array(v.string()), v.readonly());

const OwnerSchema = v.object({
  /** The incarnation that owns the archive. */
  history: v.object({ clusterId: v.string(), marks: v.record(v.string(), v.string()) }),
  /** The folder of the timeline that it writes. The head is stored just before that timeline's first manifest. */
  timeline: v.string(),
  /** The folders of the timelines that this one has replaced, directly or through others, oldest first. */
  replaced: Folders,
  /** Those among them that never expire, because no restore or recovery has read them. */
  kept: Folders,
  /** While the owner runs and reaches the object store, its timeline grows at least this often. */
  silenceMs: v.number(),
});
export type Owner = Readonly<v.InferOutput<typeof OwnerSchema>>;

export interface Head {
  /** Counts the heads from 1; 0 if the archive has none. */
  readonly number: number;
  /** Undefined if there is no head, or if it is damaged. */
  readonly owner: Owner | undefined;
}

export class Heads {
  readonly #parts: ArchiveParts;
  /** The number of the last head that was found. */
  #number = 0;

  constructor(parts: ArchiveParts) {
    this.#parts = parts;
  }

  /** Reads the head that is in force. A listing only shortens the search, since it may omit objects. */
  async read(): Promise<Head> {
    let head = this.#number === 0 ? undefined : await this.#read(this.#number);
    if (head === undefined) {
      const listed = (await this.#parts.objects.list(HEADS)).flatMap(({ name }) => numberOf(name) ?? []).at(-1);
      head = listed === undefined ? undefined : await this.#read(listed);
    }
    head ??= { number: 0, owner: undefined };
    for (let next; (next = await this.#read(head.number + 1)) !== undefined;) head = next;
    this.#number = head.number;
    return head;
  }

  /** Whether another head has followed this one. It takes one request. */
  async isOutdated({ number }: Head): Promise<boolean> {
    return await this.#read(number + 1) !== undefined;
  }

  /**
   * Stores the head that follows `previous`. Returns undefined if another archiver has done so first. The object is read
   * back, because a store without conditional writes lets both succeed, and a lost response hides a success.
   */
  async take(previous: Head, owner: Owner): Promise<Head | undefined> {
    const { objects } = this.#parts;
    const number = previous.number + 1;
    if (await this.isOutdated(previous)) return undefined;
    const data = encodeJson({ ...owner, checksum: this.#checksumOf(owner) });
    await objects.create(headName(number), data);
    const stored = await objects.read(headName(number));
    return stored !== undefined && equalBytes(stored, data) ? { number, owner } : undefined;
  }

  async #read(number: number): Promise<Head | undefined> {
    const name = headName(number);
    const read = async (): Promise<Head | undefined> => {
      const data = await this.#parts.objects.read(name);
      if (data === undefined) return undefined;
      const { checksum, ...owner } = readJson(name, data);
      if (checksum === this.#checksumOf(owner) && v.is(OwnerSchema, owner)) return { number, owner };
      throw new DamagedObjectError(name, "checksum mismatch");
    };
    let damaged: Head | undefined;
    return await unlessDamaged(read(), () => damaged = { number, owner: undefined }) ?? damaged;
  }

  #checksumOf(fields: object): string {
    return this.#parts.crypto.sha256(encodeJson(fields)).toHex();
  }
}
