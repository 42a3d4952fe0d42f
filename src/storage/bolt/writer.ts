/**
 * Writes a whole file, or appends a transaction to a file that Keelson wrote:
 *
 *   1. Append the new leaves and rightmost branches of the bucket that gains rows, then the other buckets that have
 *      changed, and the root.
 *   2. Append the checksum area, and sync. Everything that the new meta page refers to is then durable.
 *   3. Overwrite the older meta page, which changes only one sector, and sync. A new file gets both meta pages.
 *
 * After a power loss before the end of 3, the meta of the old state and all its pages are intact, because they are
 * never written to. A new file gets the database's name only once it is complete.
 */

import { assert } from "../../base/assert.ts";
import { compareBytes, latin1 } from "../../base/bytes.ts";
import { updateCrc32c } from "../../base/crc32c.ts";
import type { File } from "../../io/disk.ts";
import type { BoltBucket } from "./bucket.ts";
import { areaSizeOf, ChecksumBuilder, type Checksums } from "./checksums.ts";
import { BoltDatabase } from "./database.ts";
import {
  BUCKET_ELEMENT_FLAG,
  BUCKET_HEADER_SIZE,
  encodeMeta,
  FIRST_PAGE,
  type Meta,
  type MetaMark,
  PAGE_SIZE,
  viewOf,
  writeUint64,
} from "./format.ts";
import { Output, type OutputTarget } from "./output.ts";
import { PageBuffers } from "./page_buffers.ts";
import { ArrayCursor, type BoltRow, type BucketSource, ContinuedCursor } from "./rows.ts";
import { branchesOf, NO_SPINE, readSpine, type Spine } from "./spine.ts";
import { Progress, Tree } from "./tree.ts";

/**
 * The transaction id of a new file. bbolt keeps transaction N in meta page N % 2, so page 0 gets it, and page 1 gets
 * the previous id.
 */
const FIRST_TXID = 2;

/** One bucket to be written. */
interface Part {
  readonly name: Uint8Array;
  readonly version?: object | undefined;
  readonly tree: Tree;
  /** The number of existing rows that are written again. */
  readonly presentRows: number;
  /** The bucket's existing root page, which stays if no row is added. */
  readonly presentRoot: number;
  /** The number of the bucket's existing pages that stay in use if it changes. */
  readonly keptPages: number;
  /** The number of the bucket's existing pages, all of which stay in use if it does not change. */
  readonly presentPages: number;
}

/** A bucket as this process has written it. `rootPage` is 0 if it is inline. */
interface WrittenBucket {
  readonly version: object | undefined;
  readonly rootPage: number;
  readonly pages: number;
}

/** The buckets of each state that this process has written, by their names in Latin-1. */
const writtenBuckets = new WeakMap<BoltDatabase, ReadonlyMap<string, WrittenBucket>>();

/** The starting point of a write: the end of the existing state, or the start of a new file. */
interface Base extends OutputTarget {
  readonly txid: number;
  readonly sequence: bigint;
}

/**
 * Writes one transaction. Call `plan` until it returns true, after which the sizes are known, and then `step` until it
 * returns true. `written` is then the new state. No step works longer than about 2 ms. A DiskError before the metas are
 * written (`isCommitting` is false) leaves the old state as it was; after that the file holds the old state or the new
 * one, so the caller must stop using it.
 */
export class BoltWriter {
  /** Once `plan` has returned true, these are the final file size and the bytes to write, including checksums. */
  fileSize = 0;
  writeSize = 0;
  /** Once `plan` has returned true, these are the numbers of used and unused pages in the new state. */
  livePages = 0;
  deadPages = 0;
  /** Whether the write of the meta pages, which commits the transaction, has begun. */
  isCommitting = false;

  readonly #base: Base;
  readonly #parts: readonly Part[];
  #planned = 0;
  /** The root bucket, which has one row for each top-level bucket. */
  #root: Tree | undefined;
  readonly #rootRows: BoltRow[] = [];
  #highWater = 0;

  #output: Output | undefined;
  #written = 0;
  #compared: Checksums | undefined;
  #mark: MetaMark | undefined;
  #database: BoltDatabase | undefined;

  constructor(base: Base, parts: readonly Part[]) {
    this.#base = base;
    this.#parts = [...parts].sort((a, b) => compareBytes(a.name, b.name));
    for (let i = 1; i < parts.length; i++) {
      assert(compareBytes(this.#parts[i - 1].name, this.#parts[i].name) !== 0, "the names of the buckets differ");
    }
  }

  /**
   * Creates a writer for a whole new file. `file` must be empty and writable, and `buckets` may be in any order. The
   * caller renames the finished file into place.
   */
  static create(file: File, buckets: readonly BucketSource[], buffers: PageBuffers = new PageBuffers()): BoltWriter {
    const position = FIRST_PAGE * PAGE_SIZE;
    const checksums = new ChecksumBuilder(PAGE_SIZE);
    const base = { file, pageSize: PAGE_SIZE, txid: FIRST_TXID, position, sequence: 0n, checksums, buffers };
    return new BoltWriter(base, buckets.map((bucket) => newPart(bucket, PAGE_SIZE)));
  }

  /**
   * Appends a transaction to a writable, undamaged file whose `checksums` are "verified". `growing` has only the rows,
   * if any, that follow its bucket's last row. `others` are written whole, unless their version is unchanged. All other buckets are dropped.
   */
  static async append(
    database: BoltDatabase,
    growing: BucketSource,
    others: readonly BucketSource[],
    buffers: PageBuffers = new PageBuffers(),
  ): Promise<BoltWriter> {
    const { file, pageSize, compared, livePages, meta } = database;
    assert(compared !== undefined && livePages !== undefined && database.damage === undefined, "the file is our own");
    const parts = others.map((bucket) => keptPart(database, bucket) ?? newPart(bucket, pageSize));
    parts.push(await growingPart(database, growing, livePages));
    const area = compared.encode(pageSize);
    const checksums = new ChecksumBuilder(pageSize, compared);
    checksums.add(area, 0, area.length);
    const position = database.size + area.length;
    const base = { file, pageSize, txid: meta.txid + 1, position, sequence: meta.sequence, checksums, buffers };
    return new BoltWriter(base, parts);
  }

  /** The new state, once `step` has returned true. */
  get written(): BoltDatabase {
    assert(this.#database !== undefined, "the writing is done");
    return this.#database;
  }

  /** Runs one step of the first pass, which counts the pages to write. Returns true when the pass is done. */
  plan(): boolean {
    if (this.#planned < this.#parts.length) {
      if (this.#parts[this.#planned].tree.plan()) this.#planned++;
      return false;
    }
    if (this.#root === undefined) {
      for (const part of this.#parts) {
        const size = isUnchanged(part) ? BUCKET_HEADER_SIZE : part.tree.valueSize;
        this.#rootRows.push({ key: part.name, value: new Uint8Array(size) });
      }
      this.#root = new Tree({
        pageSize: this.#base.pageSize,
        elementFlags: BUCKET_ELEMENT_FLAG,
        mayBeInline: false,
        open: () => new ArrayCursor(this.#rootRows),
        levels: () => [],
        lastKey: NO_SPINE.lastKey,
      });
    }
    if (!this.#root.plan()) return false;
    this.#sum(this.#root);
    return true;
  }

  #sum(root: Tree): void {
    const { pageSize, position } = this.#base;
    let pages = root.pageCount;
    let kept = 0;
    for (const part of this.#parts) {
      pages += isUnchanged(part) ? 0 : part.tree.pageCount;
      kept += isUnchanged(part) ? part.presentPages : part.keptPages;
    }
    this.#highWater = position / pageSize + pages;
    this.livePages = pages + kept;
    this.deadPages = this.#highWater - FIRST_PAGE - this.livePages;
    const size = this.#highWater * pageSize;
    const area = areaSizeOf(size, pageSize);
    this.fileSize = size + area;
    this.writeSize = pages * pageSize + area + (this.#isNewFile ? FIRST_PAGE * pageSize : pageSize);
  }

  get #isNewFile(): boolean {
    return this.#base.txid === FIRST_TXID;
  }

  /** Bytes of pages that the second pass has given to the file so far. */
  get flushedSize(): number {
    return this.#output === undefined ? 0 : this.#output.positionOf(0) - this.#base.position;
  }

  /** Loads the rows for the next `step`, which might otherwise block on them. See `BucketSource.prepare`. */
  prepare(): Promise<void> | undefined {
    const part = this.#parts.at(this.#written);
    return part === undefined || isUnchanged(part) ? undefined : part.tree.prepare(this.#openOutput());
  }

  /** Runs one step of writing the pages, checksums and meta pages. Returns true once the new state is durable. */
  async step(): Promise<boolean> {
    assert(this.#highWater > 0, "the first pass is done");
    if (this.#written <= this.#parts.length) await this.#writeTrees();
    else if (this.#mark === undefined) await this.#writeChecksums();
    else await this.#commit(this.#mark);
    return this.#database !== undefined;
  }

  /** Resolves when no write is in flight. Call it between steps. */
  async settle(): Promise<void> {
    await this.#output?.settle();
  }

  /** Abandons the write if it is not done. Resolves when no job uses the file or the buffers. Call it between steps. */
  async close(): Promise<void> {
    await this.#output?.close();
  }

  #openOutput(): Output {
    return this.#output ??= new Output(this.#base, this.writeSize);
  }

  async #writeTrees(): Promise<void> {
    const { pageSize } = this.#base;
    const output = this.#openOutput();
    const part = this.#parts[this.#written];
    const isRoot = part === undefined;
    if (!isRoot && isUnchanged(part)) {
      writeUint64(viewOf(this.#rootRows[this.#written++].value), 0, part.presentRoot);
      return;
    }
    const tree = isRoot ? this.#root! : part.tree;
    const progress = tree.write(output);
    if (progress === Progress.FULL) await output.flush();
    if (progress !== Progress.DONE) return;
    if (isRoot) {
      const end = await output.finish();
      assert(end === this.#highWater * pageSize, "the file is as long as the first pass said");
    } else {
      const { value } = this.#rootRows[this.#written];
      writeUint64(viewOf(value), 0, tree.rootPage);
      value.set(tree.inline, BUCKET_HEADER_SIZE);
    }
    this.#written++;
  }

  async #writeChecksums(): Promise<void> {
    const { file, pageSize, checksums } = this.#base;
    const position = this.#highWater * pageSize;
    const compared = checksums.finish(position);
    const area = compared.encode(pageSize);
    await file.write(area, position);
    await file.syncData();
    this.#compared = compared;
    this.#mark = { livePages: this.livePages, areaCrc: updateCrc32c(0, area) };
  }

  async #commit(mark: MetaMark): Promise<void> {
    const { file, pageSize, txid, sequence } = this.#base;
    const root = this.#root!.rootPage;
    const meta: Meta = { pageSize, root, sequence, freelist: undefined, highWater: this.#highWater, txid };
    this.isCommitting = true;
    if (this.#isNewFile) {
      const metas = new Uint8Array(FIRST_PAGE * pageSize);
      metas.set(encodeMeta(0, meta, mark));
      metas.set(encodeMeta(1, { ...meta, txid: txid - 1 }, mark), pageSize);
      await file.writeDurable(metas, 0);
    } else {
      const page = txid % 2;
      await file.writeDurable(encodeMeta(page, meta, mark), page * pageSize);
    }
    this.#database = new BoltDatabase(file, meta, mark.livePages, this.#compared, "verified", undefined);
    writtenBuckets.set(this.#database, new Map(this.#parts.map((part) => [latin1(part.name), writtenOf(part)])));
  }
}

function writtenOf(part: Part): WrittenBucket {
  const { version, tree } = part;
  return isUnchanged(part)
    ? { version, rootPage: part.presentRoot, pages: part.presentPages }
    : { version, rootPage: tree.rootPage, pages: part.keptPages + tree.pageCount };
}

/** Returns undefined unless the bucket has pages of its own, which hold this version. */
function keptPart(database: BoltDatabase, { name, version }: BucketSource): Part | undefined {
  const written = writtenBuckets.get(database)?.get(latin1(name));
  if (version === undefined || written?.version !== version || written.rootPage === 0) return undefined;
  const empty = newPart({ name, version, open: () => new ArrayCursor([]) }, database.pageSize);
  return { ...empty, presentRoot: written.rootPage, presentPages: written.pages };
}

/** Whether the bucket keeps its pages: nothing is added to it, and it is not inline. */
function isUnchanged(part: Part): boolean {
  return part.presentRoot !== 0 && part.tree.rowCount === part.presentRows;
}

function newPart(bucket: BucketSource, pageSize: number): Part {
  return {
    name: bucket.name,
    version: bucket.version,
    tree: new Tree({
      pageSize,
      elementFlags: 0,
      mayBeInline: true,
      open: () => bucket.open(),
      prepare: (size) => bucket.prepare?.(size),
      levels: () => [],
      lastKey: NO_SPINE.lastKey,
    }),
    presentRows: 0,
    presentRoot: 0,
    keptPages: 0,
    presentPages: 0,
  };
}

async function growingPart(database: BoltDatabase, growing: BucketSource, livePages: number): Promise<Part> {
  const bucket = await database.bucket(growing.name);
  if (bucket === undefined) return newPart(growing, database.pageSize);
  const spine: Spine = await readSpine(database, bucket);
  const presentPages = writtenBuckets.get(database)?.get(latin1(growing.name))?.pages ??
    livePages - await pagesOfOthers(database, growing.name);
  return {
    name: growing.name,
    tree: new Tree({
      pageSize: database.pageSize,
      elementFlags: 0,
      mayBeInline: true,
      open: () => new ContinuedCursor(new ArrayCursor(spine.rows), growing.open()),
      prepare: (size) => growing.prepare?.(size),
      levels: () => branchesOf(spine),
      lastKey: spine.lastKey,
    }),
    presentRows: spine.rows.length,
    presentRoot: bucket.rootPage,
    keptPages: presentPages - spine.pages,
    presentPages,
  };
}

/** Counts the pages of the root and of all buckets except `name`. Only the first append to a file needs that. */
async function pagesOfOthers(database: BoltDatabase, name: Uint8Array): Promise<number> {
  let pages = await pagesOf(database.root);
  for (const other of await database.bucketNames()) {
    if (compareBytes(other, name) !== 0) pages += await pagesOf((await database.bucket(other))!);
  }
  return pages;
}

async function pagesOf(bucket: BoltBucket): Promise<number> {
  const walk = bucket.walk();
  while (await walk.next());
  return walk.pages;
}
