/**
 * A directory whose contents appear complete or not at all. They are written under a temporary name and then renamed.
 *
 * A directory that exists is never replaced. It may be a mount point, the target of a link or the working directory,
 * its parent may be read-only, and its owner and mode are the operator's choice. So it is filled from a temporary
 * directory inside it.
 */

import * as fs from "node:fs/promises";
import { dirname, join } from "node:path";
import { canonicalPath, copyOwner, systemDisk } from "../../io/system/mod.ts";
import { randomSuffix } from "./data_directory.ts";
import { removeUnusedMember } from "./vacancy.ts";

export class StagedDirectory {
  /** The temporary directory, which the caller fills and syncs. */
  readonly path: string;
  readonly #target: string;
  /** The parent directories that had to be created, the outermost first. */
  readonly #made: readonly string[];
  /** The final paths of the entries that have already been renamed. */
  readonly #published: string[] = [];

  private constructor(path: string, target: string, made: readonly string[]) {
    this.path = path;
    this.#target = target;
    this.#made = made;
  }

  /** `given` must be missing, or hold nothing that the contents would replace. Rejects with DiskError. */
  static async create(given: string): Promise<StagedDirectory> {
    const target = await canonicalPath(given);
    const made = await makeDurably(dirname(target));
    const path = `${await exists(target) ? join(target, "restore") : target}.restore-${randomSuffix()}`;
    await systemDisk.makeDirectory(path);
    return new StagedDirectory(path, target, made);
  }

  /** Moves the contents to their place, durably. */
  async publish(): Promise<void> {
    await systemDisk.syncDirectory(this.path);
    if (dirname(this.path) !== this.#target) return await this.#move(this.path, this.#target);
    await copyOwner(this.#target, this.path);
    // Move the folder "member" last. If it appeared before a separate WAL, it would look like that of a new member.
    const names = (await systemDisk.list(this.path)).sort((a, b) => Number(a === "member") - Number(b === "member"));
    if (names.includes("member")) await removeUnusedMember(this.#target);
    for (const name of names) await this.#move(join(this.path, name), join(this.#target, name));
    await systemDisk.removeDirectory(this.path);
  }

  async #move(from: string, to: string): Promise<void> {
    await systemDisk.rename(from, to);
    this.#published.push(to);
    await systemDisk.syncDirectory(dirname(to));
  }

  /** Removes everything that this object has created, and nothing else. */
  async discard(): Promise<void> {
    for (const path of [this.path, ...this.#published]) await systemDisk.removeDirectory(path);
    for (const directory of this.#made.toReversed()) {
      try {
        await fs.rmdir(directory);
      } catch {
        // Another process has put something there in the meantime.
        return;
      }
    }
  }
}

async function exists(path: string): Promise<boolean> {
  return await systemDisk.stat(path) !== undefined;
}

/** Creates the missing directories of a path durably, and returns them, the outermost first. */
async function makeDurably(path: string): Promise<string[]> {
  const missing: string[] = [];
  for (let at = path; !await exists(at); at = dirname(at)) missing.unshift(at);
  for (const directory of missing) {
    await systemDisk.makeDirectory(directory);
    await systemDisk.syncDirectory(dirname(directory));
  }
  return missing;
}
