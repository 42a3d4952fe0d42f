/**
 * Stores objects as files in a local or mounted directory. A file gets its final name only once it is durable, so a
 * crash leaves no partial object, only a `.part-*` file that is never listed.
 */

import { writeAtomically } from "../atomic_file.ts";
import { type Disk, DiskError, isDiskFull } from "../disk.ts";
import { type Objects, ObjectsError, type StoredObject } from "../objects.ts";

const PART_PREFIX = ".part-";

/** Called when the folder or object at `path` has been created in `parent`. */
type OnCreated = (parent: string, path: string) => Promise<void>;

export class DirectoryObjects implements Objects {
  readonly address: string;
  readonly #disk: Disk;
  readonly #root: string;
  /** An ID that is unique among all writers. A process ID would not do, because it is the same in every container. */
  readonly #writer: string;
  readonly #onCreated: OnCreated | undefined;
  #partCount = 0;

  constructor(disk: Disk, root: string, writer: string, onCreated?: OnCreated) {
    this.#onCreated = onCreated;
    this.address = `file://${root}`;
    this.#disk = disk;
    this.#root = root;
    this.#writer = writer;
  }

  create(name: string, data: Uint8Array): Promise<boolean> {
    return checked(async () => {
      if (await this.#disk.stat(`${this.#root}/${name}`) !== undefined) return false;
      // This may replace a concurrent writer's file, since not every mounted file system can refuse that. It is
      // harmless: two writers that race for one name have the same data.
      await this.replace(name, data);
      return true;
    });
  }

  replace(name: string, data: Uint8Array): Promise<void> {
    return checked(async () => {
      const path = `${this.#root}/${name}`;
      const directory = path.slice(0, path.lastIndexOf("/"));
      await this.#makeDirectories(directory);
      const part = `${directory}/${PART_PREFIX}${this.#writer}-${this.#partCount++}`;
      await writeAtomically(this.#disk, path, part, data);
      await this.#onCreated?.(directory, path);
    });
  }

  read(name: string, sizeMax = Infinity): Promise<Uint8Array | undefined> {
    return checked(async () => {
      const path = `${this.#root}/${name}`;
      if (!await this.#exists(path)) return undefined;
      const file = await this.#disk.open(path).catch((error) => {
        // Another process may have removed the file since the check above.
        if (error instanceof DiskError && error.code === "ENOENT") return undefined;
        throw error;
      });
      if (file === undefined) return undefined;
      try {
        const data = new Uint8Array(Math.min(await file.size(), sizeMax));
        for (let position = 0; position < data.length;) {
          const count = await file.read(data.subarray(position), position);
          if (count === 0) return data.subarray(0, position);
          position += count;
        }
        return data;
      } finally {
        await file.close();
      }
    });
  }

  list(prefix: string, after = "", countMax = Infinity): Promise<StoredObject[]> {
    return checked(() => this.#listFolder(prefix.slice(0, prefix.lastIndexOf("/") + 1), prefix, after, countMax));
  }

  folders(prefix: string): Promise<string[]> {
    return checked(async () => {
      const found: string[] = [];
      for (const name of await this.#names(prefix)) {
        if ((await this.#disk.stat(`${this.#root}/${prefix}${name}`))?.isDirectory) found.push(name);
      }
      return found;
    });
  }

  remove(name: string): Promise<void> {
    return checked(() => this.#disk.remove(`${this.#root}/${name}`));
  }

  /**
   * Lists, recursively and in order, the first `countMax` objects in `folder` whose names begin with `prefix` and sort
   * after `after`. It filters by name first, because a `stat` per file is what makes a large folder slow.
   */
  async #listFolder(folder: string, prefix: string, after: string, countMax: number): Promise<StoredObject[]> {
    const candidates = (await this.#names(folder)).map((name) => folder + name).filter((name) =>
      name.startsWith(prefix) && (`${name}/` > after || after.startsWith(`${name}/`))
    );
    const found: StoredObject[] = [];
    let greatest = "";
    for (const name of candidates.sort()) {
      // Having `countMax` objects is not enough to stop, since a later entry may sort before them: file "a-b" sorts
      // before the contents of folder "a".
      if (found.length >= countMax && name > greatest) break;
      const stat = await this.#disk.stat(`${this.#root}/${name}`);
      if (stat === undefined || (!stat.isDirectory && name <= after)) continue;
      const objects = stat.isDirectory
        ? await this.#listFolder(`${name}/`, prefix, after, countMax)
        : [{ name, size: stat.size }];
      for (const object of objects) {
        found.push(object);
        if (object.name > greatest) greatest = object.name;
      }
    }
    return found.sort((a, b) => a.name < b.name ? -1 : 1).slice(0, countMax);
  }

  async #names(folder: string): Promise<string[]> {
    const path = `${this.#root}/${folder}`.replace(/(^\/|[^/])\/+$/, "$1");
    if (!await this.#exists(path)) return [];
    // Skip lost+found, which is in the top directory of a volume and which only the root user may read.
    return (await this.#disk.list(path)).filter((name) => !name.startsWith(PART_PREFIX) && name !== "lost+found");
  }

  /**
   * Returns whether `path` exists. Rejects if the object store's root directory is missing, so that an unmounted volume
   * is not mistaken for an empty store.
   */
  async #exists(path: string): Promise<boolean> {
    if (await this.#disk.stat(path) !== undefined) return true;
    if (await this.#disk.stat(this.#root) !== undefined) return false;
    throw new ObjectsError("away", `there is no directory ${this.#root}: create it, or mount its volume`);
  }

  /** Creates the missing directories, but never the root: a missing root means that its volume is not mounted. */
  async #makeDirectories(path: string): Promise<void> {
    const missing: string[] = [];
    for (let at = path; !await this.#exists(at); at = at.slice(0, at.lastIndexOf("/"))) missing.unshift(at);
    for (const directory of missing) {
      await this.#disk.makeDirectory(directory);
      const parent = directory.slice(0, directory.lastIndexOf("/"));
      await this.#onCreated?.(parent, directory);
      await this.#disk.syncDirectory(parent);
    }
  }
}

async function checked<T>(action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    const { code, message } = error;
    const kind = isDiskFull(error) ? "full" : ["EACCES", "EPERM", "EROFS"].includes(code) ? "refused" : "away";
    throw new ObjectsError(kind, message, { cause: error });
  }
}
