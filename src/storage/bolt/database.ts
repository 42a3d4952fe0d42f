/**
 * Reads a database file as of one transaction, which is called a state. It is either the newest one according to the
 * two meta pages, or the one that a writer has just committed.
 */

import { updateCrc32c } from "../../base/crc32c.ts";
import type { File } from "../../io/disk.ts";
import { BoltBucket } from "./bucket.ts";
import { check } from "./check.ts";
import { areaSizeOf, Checksums } from "./checksums.ts";
import { BoltError } from "./error.ts";
import { decodeMark, decodeMeta, type Meta, type MetaMark, PAGE_SIZE_MAX, PAGE_SIZE_MIN } from "./format.ts";
import { PageReader } from "./pages.ts";
import type { BucketSource } from "./rows.ts";
import { BoltSnapshot } from "./snapshot.ts";
import { StoredRows } from "./stored_rows.ts";

/**
 * "verified": this program wrote the file, and reads are compared with its checksums. "absent": another program wrote
 * the file, or has written to it since. "damaged": the checksums themselves cannot be relied on; nothing is compared.
 */
export type ChecksumState = "verified" | "absent" | "damaged";

/**
 * A read-only view of a bbolt file as of one transaction. It stays readable as long as the file is open, even if later
 * transactions are appended.
 */
export class BoltDatabase {
  readonly file: File;
  readonly pageSize: number;
  /** The transaction id. */
  readonly txid: number;
  /** The high-water mark, in pages. Pages from this id on are not part of the state. */
  readonly highWater: number;
  /** `highWater` in bytes: what etcd calls the size of the database. */
  readonly size: number;
  readonly checksums: ChecksumState;
  /**
   * Set if a meta page or the checksums are damaged, but the file is still readable. This state may then be older than
   * the file's last transaction.
   */
  readonly damage: BoltError | undefined;
  /** The numbers of used and unused pages. They are known only if `checksums` is "verified". */
  readonly livePages: number | undefined;
  readonly deadPages: number | undefined;
  /** The root bucket, which contains all top-level buckets. */
  readonly root: BoltBucket;
  readonly meta: Meta;
  /** The checksums against which reads are verified, or undefined if reads are not verified. */
  readonly compared: Checksums | undefined;

  constructor(
    file: File,
    meta: Meta,
    livePages: number | undefined,
    compared: Checksums | undefined,
    checksums: ChecksumState,
    damage: BoltError | undefined,
  ) {
    this.file = file;
    this.meta = meta;
    this.pageSize = meta.pageSize;
    this.txid = meta.txid;
    this.highWater = meta.highWater;
    this.size = meta.highWater * meta.pageSize;
    this.checksums = checksums;
    this.damage = damage;
    this.compared = compared;
    this.livePages = livePages;
    this.deadPages = livePages === undefined ? undefined : meta.highWater - 2 - livePages;
    this.root = new BoltBucket(this, meta.root, meta.sequence);
  }

  /** Opens the file's newest state. Throws BoltError if it has no valid one, and DiskError. */
  static async open(file: File): Promise<BoltDatabase> {
    const fileSize = await file.size();
    const pages = await readMetaPages(file, fileSize);
    const newest = pages[newestOf(pages)];
    const other = pages[1 - newest.id];
    const { meta } = newest;
    if (meta === undefined) throw new BoltError(file.path, newest.id, newest.found);
    if (meta.highWater * meta.pageSize > fileSize) {
      throw new BoltError(
        file.path,
        undefined,
        `it is ${fileSize} bytes long where its ${meta.highWater} pages take ${
          meta.highWater * meta.pageSize
        }: its end is missing`,
      );
    }
    const { checksums, compared, damage } = await readChecksums(file, fileSize, newest, meta);
    const livePages = checksums === "verified" ? (newest.mark as MetaMark).livePages : undefined;
    return new BoltDatabase(file, meta, livePages, compared, checksums, damage ?? damageOf(file, newest, other));
  }

  /** Returns the size that a database declares in its first 80 bytes, or an error text if they are invalid. */
  static announcedSize(head: Uint8Array): number | string {
    const meta = decodeMeta(head);
    return typeof meta === "string" ? meta : meta.highWater * meta.pageSize;
  }

  bucketNames(): Promise<Uint8Array[]> {
    return this.root.bucketNames();
  }

  bucket(name: Uint8Array): Promise<BoltBucket | undefined> {
    return this.root.bucket(name);
  }

  async get(bucket: Uint8Array, key: Uint8Array): Promise<Uint8Array | undefined> {
    return await (await this.root.bucket(bucket))?.get(key);
  }

  /** All buckets, to be copied into another file while this one is open. Reading them blocks the thread. */
  async sources(): Promise<BucketSource[]> {
    const sources: BucketSource[] = [];
    for (const name of await this.bucketNames()) {
      const bucket = await this.bucket(name);
      if (bucket !== undefined) sources.push({ name, open: () => new StoredRows(bucket.walk()) });
    }
    return sources;
  }

  snapshot(): BoltSnapshot {
    return new BoltSnapshot(this, this.meta);
  }

  /** Reads the whole file once and compares all checksums. Throws BoltError; returns at once if there are none. */
  async verifyAll(): Promise<void> {
    if (this.damage !== undefined) throw this.damage;
    if (this.compared !== undefined) await new PageReader(this).readAll();
  }

  /** Runs bbolt's consistency check, and returns the problems with bbolt's texts. A consistent file has none. */
  check(): Promise<string[]> {
    return check(this, this.meta);
  }
}

/** A decoded meta page. If it is invalid, `meta` is undefined and `found` says why. */
interface MetaPage {
  readonly id: number;
  readonly meta: Meta | undefined;
  readonly mark: MetaMark | "damaged" | undefined;
  readonly found: string;
}

async function readMetaPages(file: File, fileSize: number): Promise<readonly [MetaPage, MetaPage]> {
  const head = await readUpTo(file, Math.min(fileSize, 2 * PAGE_SIZE_MAX), 0);
  const pageSize = pageSizeOf(head);
  if (typeof pageSize === "string") {
    throw new BoltError(file.path, 0, `this is not a bolt database, or both its metas are damaged: ${pageSize}`);
  }
  const page = (id: number): MetaPage => {
    const bytes = head.subarray(id * pageSize, (id + 1) * pageSize);
    const meta = bytes.length < pageSize ? "the file ends in the middle of the page" : decodeMeta(bytes);
    if (typeof meta === "string") return { id, meta: undefined, mark: undefined, found: meta };
    if (meta.pageSize !== pageSize) {
      return {
        id,
        meta: undefined,
        mark: undefined,
        found: `pages of ${meta.pageSize} bytes, but it is at ${pageSize}`,
      };
    }
    return { id, meta, mark: decodeMark(bytes), found: "" };
  };
  return [page(0), page(1)];
}

/**
 * Returns the page size from the first valid meta. If meta 0 is damaged, meta 1 is looked for at each possible page
 * size. If both are damaged, it returns the error text for meta 0.
 */
function pageSizeOf(head: Uint8Array): number | string {
  if (head.length < PAGE_SIZE_MIN) return "it is too short";
  const meta = decodeMeta(head);
  if (typeof meta !== "string") return meta.pageSize;
  for (let size = PAGE_SIZE_MIN; size + PAGE_SIZE_MIN <= head.length; size *= 2) {
    if (typeof decodeMeta(head.subarray(size)) !== "string") return size;
  }
  return meta;
}

function newestOf(pages: readonly [MetaPage, MetaPage]): 0 | 1 {
  const [first, second] = pages;
  if (first.meta === undefined || second.meta === undefined) return first.meta === undefined ? 1 : 0;
  return second.meta.txid > first.meta.txid ? 1 : 0;
}

async function readChecksums(file: File, fileSize: number, page: MetaPage, meta: Meta): Promise<{
  checksums: ChecksumState;
  compared: Checksums | undefined;
  damage: BoltError | undefined;
}> {
  const { mark } = page;
  if (mark === undefined) return { checksums: "absent", compared: undefined, damage: undefined };
  const damaged = (found: string) => ({
    checksums: "damaged" as const,
    compared: undefined,
    damage: new BoltError(file.path, page.id, found),
  });
  if (mark === "damaged") return damaged("there is something behind the meta that is not this program's mark");
  const end = meta.highWater * meta.pageSize;
  const size = areaSizeOf(end, meta.pageSize);
  const area = await readUpTo(file, Math.min(size, fileSize - end), end);
  if (area.length < size) return damaged("the file ends inside its checksums");
  if (updateCrc32c(0, area) !== mark.areaCrc) {
    return damaged("the checksums of the file do not match their own checksum");
  }
  return { checksums: "verified", compared: Checksums.decode(area, meta.pageSize, end), damage: undefined };
}

/** Checks the other meta page against the newest valid one, and returns any damage. */
function damageOf(file: File, newest: MetaPage, other: MetaPage): BoltError | undefined {
  if (other.meta === undefined) return new BoltError(file.path, other.id, other.found);
  if (newest.mark === undefined) return undefined;
  // The newest meta page has Keelson's mark (see format.ts), so no other program has written a transaction since. The
  // other meta page must then have the mark too, and the previous transaction id.
  if (other.mark === undefined || other.mark === "damaged" || other.meta.txid !== newest.meta!.txid - 1) {
    return new BoltError(file.path, other.id, "this meta page is not the one before the newest");
  }
  return undefined;
}

/** `size` bytes from `position` on, or as many as there are. */
async function readUpTo(file: File, size: number, position: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(Math.max(0, size));
  let done = 0;
  while (done < bytes.length) {
    const count = await file.read(bytes.subarray(done), position + done);
    if (count === 0) break;
    done += count;
  }
  return bytes.subarray(0, done);
}
