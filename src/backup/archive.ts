/**
 * The root of an archive: its timelines, and the check that it is opened with a key that it was written with.
 *
 * A timeline is the backup of one Raft log: bases (database copies) and the WAL entries after them. A pointer is a
 * small object with a predictable name, through which another object is found without a listing (pointers.ts).
 */

import * as v from "valibot";
import { timeText } from "../base/text/time_text.ts";
import { BackupError, DamagedObjectError, KeyError, NoBackupError, unlessDamaged } from "./error.ts";
import { type Manifest, readJson } from "./format.ts";
import { Heads } from "./heads.ts";
import { encodeRoot, Keyring, ROTATING_FORMAT } from "./keyring.ts";
import {
  ARCHIVE_NAME,
  entryPointerName,
  isManifestName,
  numberOf,
  parseManifestName,
  parseTimelineName,
  TIMELINE_POINTERS,
  type TimelineName,
  timelinePointerName,
} from "./names.ts";
import { readPointer, storePointer } from "./pointers.ts";
import { type ArchiveParts, Timeline } from "./timeline.ts";

/** How many of the newest pointers to timelines are read at first. Old pointers are never removed, so they pile up. */
const RECENT_TIMELINES_COUNT = 16;

const EarlierKeysSchema = v.array(v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/)));

/** A timeline that a pointer proves to have begun, at the time `ms`. */
export interface LostTimeline extends TimelineName {
  readonly ms: number;
  /** What an operator deletes to give the timeline up: its pointer, or all of them if no timeline is left. */
  readonly pointer: string;
}

export function lostText({ folder, ms, pointer }: LostTimeline): string {
  return `the newest timeline, which began at ${timeText(ms)}, is missing (if you deleted its folder ${folder} on ` +
    `purpose, delete ${pointer} too)`;
}

export class Archive {
  readonly parts: ArchiveParts;
  readonly heads: Heads;
  /** Undefined if the archive is opened without a key. */
  readonly keyring: Keyring | undefined;
  /** The folder of the last timeline that was found to have a complete base. */
  #complete = "";
  /** The timeline folders found through pointers, except those that are known to have been removed. */
  readonly #pointed = new Set<string>();
  /** The timelines that the pointers name, in the order in which they began. */
  readonly #begun: LostTimeline[] = [];
  /** The number of the last pointer to a timeline that was read. */
  #pointerCount: number | undefined;

  constructor(parts: ArchiveParts) {
    this.parts = parts;
    this.heads = new Heads(parts);
    this.keyring = parts.objects.sealing && new Keyring(parts, parts.objects.sealing);
  }

  get address(): string {
    return this.parts.objects.address;
  }

  /**
   * Opens the archive for reading. Rejects with BackupError if there is none, or if it needs another key or a newer
   * version.
   */
  async open(): Promise<void> {
    if (await this.exists()) return;
    const lost = this.lostTimeline([]);
    throw lost ? new BackupError(lostText(lost)) : new NoBackupError(`there is no backup in ${this.address}`);
  }

  /** Like `open`, but returns false if there is no archive. Each call finds the archive's current key again. */
  async exists(): Promise<boolean> {
    return await this.#inspect() !== "absent";
  }

  /**
   * Opens the archive for writing. It is like `open`, but creates the archive if there is none. It reads before it
   * writes, because some stores ignore `If-None-Match`: an archiver without the key would replace archive.json, and
   * then store plaintext.
   */
  async begin(): Promise<void> {
    if (await this.#inspect() === "marked") return;
    await this.parts.objects.create(ARCHIVE_NAME, encodeRoot(this.keyring?.earlier));
    // Check again, since another archiver may have created the archive first, with another key.
    await this.#inspect();
  }

  /** The timelines of one cluster or of all, in the order in which they began within each cluster. */
  async timelines(cluster?: string): Promise<Timeline[]> {
    await this.#readPointers();
    const listed = new Set(await this.parts.objects.folders(""));
    const found: Timeline[] = [];
    const candidates = [...listed.union(this.#pointed)].sort()
      .flatMap((folder) => parseTimelineName(folder) ?? [])
      .filter((name) => cluster === undefined || name.cluster === cluster)
      .map((name) => new Timeline(this.parts, name));
    for (const timeline of candidates) {
      if (listed.has(timeline.name.folder) || await timeline.firstBase() !== undefined) found.push(timeline);
      else this.#pointed.delete(timeline.name.folder);
    }
    return found;
  }

  /** Counts the timelines that were ever registered. If there is no new one, this takes one read and no listing. */
  registeredCount(): Promise<number> {
    return this.#readPointers();
  }

  /**
   * Returns the timeline that began last, of one cluster or of all, unless it is among the `present` ones. Call it
   * after `timelines`. An earlier timeline that is missing may just have expired.
   */
  lostTimeline(present: readonly Pick<TimelineName, "cluster" | "id">[], cluster?: string): LostTimeline | undefined {
    const last = this.#begun.findLast((one) => cluster === undefined || one.cluster === cluster);
    if (last === undefined || present.some(({ cluster, id }) => cluster === last.cluster && id === last.id)) return;
    return present.length === 0 ? { ...last, pointer: TIMELINE_POINTERS } : last;
  }

  /** Stores the pointers by which a timeline is found without a listing. Returns true if it had none before. */
  async register({ name: { folder } }: Timeline, base: Manifest): Promise<boolean> {
    const { objects } = this.parts;
    const isNew = await storePointer(objects, entryPointerName(folder, 0), base);
    let count = await this.#readPointers();
    // Retry if needed, since another archiver may take the same number.
    while (!this.#pointed.has(folder) && !await storePointer(objects, timelinePointerName(++count), base)) {
      await this.#readPointers();
    }
    return isNew;
  }

  /**
   * Reads the new pointers to timelines, and returns the sequence number of the last pointer. If the object store's
   * listing is incomplete, the search merely begins at an earlier pointer.
   */
  async #readPointers(): Promise<number> {
    const { objects } = this.parts;
    const listed = this.#pointerCount === undefined ? await objects.list(TIMELINE_POINTERS) : [];
    const lastListed = listed.flatMap(({ name }) => numberOf(name) ?? []).at(-1) ?? 0;
    for (let count = this.#pointerCount ?? Math.max(0, lastListed - RECENT_TIMELINES_COUNT);; count++) {
      const pointer = timelinePointerName(count + 1);
      const base = (await readPointer(objects, pointer))?.name;
      if (base === undefined && count >= lastListed) return this.#pointerCount = count;
      const name = parseTimelineName(base?.split("/")[0] ?? "");
      if (name === undefined) continue;
      this.#pointed.add(name.folder);
      this.#begun.push({ ...name, ms: parseManifestName(base!)?.ms ?? 0, pointer });
    }
  }

  /** Returns the newest timeline that can be continued, and the count of objects in newer, incomplete timelines. */
  async newestTimeline(cluster: string): Promise<{ timeline: Timeline | undefined; uploadedCount: number }> {
    let uploadedCount = 0;
    for (const timeline of (await this.timelines(cluster)).toReversed()) {
      if (timeline.isFormat1) break;
      const objects = timeline.name.folder === this.#complete ? [] : await timeline.list("base/");
      if (this.#pointed.has(timeline.name.folder) || objects.some(({ name }) => isManifestName(name))) {
        this.#complete = timeline.name.folder;
      }
      if (timeline.name.folder === this.#complete) return { timeline, uploadedCount };
      uploadedCount += objects.length;
    }
    return { timeline: undefined, uploadedCount };
  }

  /**
   * Checks the archive's format and encryption key. If archive.json is missing or damaged, a readable manifest proves
   * the key instead. Returns "unmarked" for an archive whose archive.json is missing.
   */
  async #inspect(): Promise<"absent" | "unmarked" | "marked"> {
    let damage: Error | undefined;
    const format = await unlessDamaged(this.#readFormat(), (error) => damage = error);
    if (format !== undefined) {
      if (format <= ROTATING_FORMAT) return "marked";
      throw new BackupError(
        `${this.address} has format ${format}, and this version reads up to ${ROTATING_FORMAT}: upgrade`,
      );
    }
    const found = damage === undefined ? "unmarked" : "marked";
    let proof: string | undefined;
    for (const timeline of await this.timelines()) {
      proof = (await timeline.bases((error) => damage ??= error)).at(-1)?.name;
      if (proof !== undefined) break;
    }
    if (proof === undefined && damage === undefined) {
      this.keyring?.adoptForNewArchive();
      return "absent";
    }
    await this.keyring?.adoptWithoutRoot(proof);
    if (proof !== undefined) return found;
    // Nothing can be read, so a missing or wrong key is far more likely than damage. Only a key causes an ObjectsError.
    const advice = damage instanceof DamagedObjectError
      ? "it seems to be encrypted\nPass the --backup-key-file that it was written with. If it was written without one, " +
        "its archive.json and all manifests have been lost or altered."
      : "it cannot be decrypted with this key\nPass the --backup-key-file that it was written with, or none if it is " +
        "not encrypted. To change the key, keep the old one in the file, and add the new one as its last line. To " +
        "begin encrypting, back up to a new URL (--backup-to).";
    throw new KeyError(`cannot read ${this.address}: ${advice}`, { cause: damage });
  }

  /** Reads archive.json, and adopts the keys that it shows. */
  async #readFormat(): Promise<number | undefined> {
    const { keyring } = this;
    const opened = await keyring?.sealing.open(ARCHIVE_NAME);
    const data = keyring === undefined ? await this.parts.objects.read(ARCHIVE_NAME) : opened?.data;
    if (data === undefined) return undefined;
    const { format, earlierKeys } = readJson(ARCHIVE_NAME, data);
    if (typeof format !== "number") throw new DamagedObjectError(ARCHIVE_NAME, "it names no format");
    keyring?.adopt(opened!.key, v.is(EarlierKeysSchema, earlierKeys) ? earlierKeys : []);
    return format;
  }
}
