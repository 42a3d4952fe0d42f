/**
 * Pointers find objects without listings, which an object store may cut short without an error. A pointer is a small
 * object that names another one. Its own name is predictable (see names.ts), so one read shows whether a timeline or
 * the archive continues.
 *
 * A pointer never changes. A pointer to a chunk is stored after that chunk, and removed before it. Releases up to 0.6.0
 * store none.
 */

import * as v from "valibot";
import type { Objects, StoredObject } from "../io/objects.ts";
import { DamagedObjectError, unlessDamaged } from "./error.ts";
import { encodeJson, readJson } from "./format.ts";
import { basePointerName, type ChunkName, entryPointerName, parseChunkName } from "./names.ts";

const PointerSchema = v.object({ name: v.string(), size: v.number() });

/** Stores a pointer. Returns false, and changes nothing, if a pointer of that name exists. */
export function storePointer(objects: Objects, pointer: string, { name, size }: StoredObject): Promise<boolean> {
  return objects.create(pointer, encodeJson({ name, size }));
}

/**
 * Returns a pointer's target, or undefined if there is no such pointer. A damaged pointer still proves that something
 * was stored, so its own name is returned as the target.
 */
export async function readPointer(objects: Objects, pointer: string): Promise<StoredObject | undefined> {
  let damaged: StoredObject | undefined;
  const read = objects.read(pointer).then((data) => {
    const target = data && readJson(pointer, data);
    if (target === undefined || v.is(PointerSchema, target)) return target;
    throw new DamagedObjectError(pointer, "it names no object");
  });
  return await unlessDamaged(read, () => damaged = { name: pointer, size: 0 }) ?? damaged;
}

/** Returns this manifest's name and those of all later bases, by following pointers. The oldest may have expired. */
export async function basesFrom(objects: Objects, manifest: string): Promise<string[]> {
  const names = new Set([manifest]);
  for (const name of names) names.add((await readPointer(objects, basePointerName(name)))?.name ?? name);
  return [...names];
}

/** What the pointer of an entry proves. */
export interface Pointed {
  /** The entries up to this one were stored. */
  readonly last: number;
  /** The chunk that contains them; undefined if the pointer is damaged. */
  readonly chunk: ChunkName | undefined;
}

/** Reads the pointer of entry `index`. Returns undefined if there is none. */
export async function pointedChunk(objects: Objects, folder: string, index: number): Promise<Pointed | undefined> {
  const target = await readPointer(objects, entryPointerName(folder, index));
  if (target === undefined) return undefined;
  const chunk = parseChunkName(target.name, target.size);
  const isValid = chunk !== undefined && chunk.first <= index && index <= chunk.last;
  return isValid ? { last: chunk.last, chunk } : { last: index, chunk: undefined };
}

/**
 * Makes the pointers from entry `index` on lead to the end of `chunk`. Two archivers may cut the same entries into
 * different chunks. The entry after the shorter chunk then points to the longer one, so that a reader reaches the end
 * from either.
 */
export async function pointTo(objects: Objects, folder: string, index: number, chunk: ChunkName): Promise<void> {
  while (!await storePointer(objects, entryPointerName(folder, index), chunk)) {
    const other = await pointedChunk(objects, folder, index);
    if (other === undefined || other.last === chunk.last) return;
    index = Math.min(other.last, chunk.last) + 1;
    if (other.last > chunk.last) chunk = other.chunk!;
  }
}
