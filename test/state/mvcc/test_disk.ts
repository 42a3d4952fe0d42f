/** Database files in memory for a store, whose asynchronous reads end when a test says so. */
import { type Store, type ValueDamage, type ValueFile, type ValueLocations } from "../../../src/state/mvcc/mod.ts";

/** What a real file has between two KeyValues: the next row's key. */
const GAP_SIZE = 17;

export class TestDisk {
  readonly files: TestFile[] = [];
  /** Each ends one asynchronous read. */
  readonly pending: (() => void)[] = [];
  readonly damages: ValueDamage[] = [];
  readCount = 0;
  isCached: () => boolean = () => false;
  readonly cacheSizeMax: number;
  readonly #store: Store;
  #revision = 0;

  constructor(store: Store, cacheSizeMax: number) {
    this.#store = store;
    this.cacheSizeMax = cacheSizeMax;
  }

  get file(): TestFile {
    return this.files.at(-1)!;
  }

  get openCount(): number {
    return this.files.filter(({ isReleased }) => !isReleased).length;
  }

  /** Appends the new rows, and evicts. */
  checkpoint(): void {
    this.append();
    this.evict();
  }

  append(): void {
    if (this.files.length === 0) return this.rewrite();
    this.#store.addLocations(this.#write(this.file, this.#revision, -1));
  }

  rewrite(): void {
    const file = new TestFile(this);
    const { compactRevision } = this.#store;
    this.#store.addFile(file, this.#write(file, 0, compactRevision), compactRevision);
    this.files.push(file);
  }

  evict(deliveredRevision: number = this.#store.revision): void {
    for (const job = this.#store.evict(deliveredRevision); !job.step(100););
  }

  endReads(): void {
    while (this.pending.length > 0) this.pending.pop()!();
  }

  #write(file: TestFile, afterRevision: number, compactRevision: number): ValueLocations {
    const store = this.#store;
    const cursor = store.openRevisions(afterRevision, store.endRow, compactRevision);
    const { isCached } = this;
    this.isCached = () => true;
    while (cursor.next()) {
      const load = store.load([cursor.row], "scan", () => {});
      // Another load may be reading the row already.
      if (!load.isDone) this.endReads();
      const position = file.reserve(cursor.valueSize);
      cursor.copyValue(file.bytes, position, 0, cursor.valueSize);
      cursor.onWritten(position);
      load.release();
    }
    this.isCached = isCached;
    this.#revision = store.revision;
    return cursor.locations;
  }
}

export class TestFile implements ValueFile {
  bytes: Uint8Array = new Uint8Array(1 << 16);
  isReleased = false;
  /** Every read fails with it. */
  error: Error | undefined;
  readonly #disk: TestDisk;
  #size = 0;

  constructor(disk: TestDisk) {
    this.#disk = disk;
  }

  cacheSizeMax(): number {
    return this.#disk.cacheSizeMax;
  }

  reserve(size: number): number {
    this.#size += GAP_SIZE + size;
    if (this.#size > this.bytes.length) {
      const bytes = new Uint8Array(2 * this.#size);
      bytes.set(this.bytes);
      this.bytes = bytes;
    }
    return this.#size - size;
  }

  read(target: Uint8Array, position: number): void {
    if (this.isReleased) throw new Error("the file is released");
    if (this.error !== undefined) throw this.error;
    this.#disk.readCount++;
    target.set(this.bytes.subarray(position, position + target.length));
  }

  readCached(target: Uint8Array, position: number): boolean {
    if (this.error !== undefined || !this.#disk.isCached()) return false;
    this.read(target, position);
    return true;
  }

  readLater(target: Uint8Array, position: number, onEnd: (error?: Error) => void): void {
    this.#disk.pending.push(() => {
      if (this.error === undefined) this.read(target, position);
      onEnd(this.error);
    });
  }

  onDamage(damage: ValueDamage): Error {
    this.#disk.damages.push(damage);
    return new Error("damaged");
  }

  release(): void {
    if (this.isReleased) throw new Error("the file is released twice");
    this.isReleased = true;
  }
}
