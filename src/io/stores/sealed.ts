/**
 * Objects that only a holder of the key can read: AES-256-GCM, each object whole (frozen: in archives).
 *
 *     | nonce, 12 bytes | encrypted data | tag, 16 bytes |
 *
 * The name is authenticated with the data, so that one object cannot be passed off as another. An object does not
 * name its key, so a reader that has several keys tries each.
 */

import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { concatBytes, utf8 } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { type Objects, ObjectsError, type Sealing, type StoredObject } from "../objects.ts";

const ALGORITHM = "aes-256-gcm";
const NONCE_SIZE = 12;
const TAG_SIZE = 16;

export class SealedObjects implements Objects, Sealing {
  readonly address: string;
  readonly sealing: Sealing = this;
  readonly #objects: Objects;
  #keys: readonly string[];

  /** Wraps the object store `objects` so that its objects are encrypted. `keys` must not be empty. */
  constructor(objects: Objects, keys: readonly string[]) {
    this.address = objects.address;
    this.#objects = objects;
    this.#keys = keys;
  }

  get keys(): readonly string[] {
    return this.#keys;
  }

  use(keys: readonly string[]): void {
    this.#keys = keys;
  }

  create(name: string, data: Uint8Array): Promise<boolean> {
    return this.#objects.create(name, encrypt(name, data, this.#keys[0]));
  }

  replace(name: string, data: Uint8Array): Promise<void> {
    return this.seal(name, data, this.#keys[0]);
  }

  seal(name: string, data: Uint8Array, key: string): Promise<void> {
    return this.#objects.replace(name, encrypt(name, data, key));
  }

  /** Always reads the whole object, because a part of it cannot be authenticated. */
  async read(name: string, sizeMax?: number): Promise<Uint8Array | undefined> {
    return (await this.open(name))?.data.subarray(0, sizeMax);
  }

  async open(name: string): ReturnType<Sealing["open"]> {
    const sealed = await this.#objects.read(name);
    if (sealed === undefined) return undefined;
    for (const key of this.#keys) {
      const data = attempt(() => decrypt(name, sealed, key));
      if (data !== undefined) return { data, key };
    }
    throw new ObjectsError("damaged", `${name} cannot be decrypted: it is damaged, or was written with another key`);
  }

  list(prefix: string, after?: string, countMax?: number): Promise<StoredObject[]> {
    return this.#objects.list(prefix, after, countMax);
  }

  folders(prefix: string): Promise<string[]> {
    return this.#objects.folders(prefix);
  }

  remove(name: string): Promise<void> {
    return this.#objects.remove(name);
  }
}

function encrypt(name: string, data: Uint8Array, key: string): Uint8Array {
  const nonce = randomBytes(NONCE_SIZE);
  const cipher = createCipheriv(ALGORITHM, Uint8Array.fromHex(key), nonce).setAAD(utf8(name));
  return concatBytes([nonce, cipher.update(data), cipher.final(), cipher.getAuthTag()]);
}

/** Throws unless the object is intact, and was encrypted with `key`. */
function decrypt(name: string, sealed: Uint8Array, key: string): Uint8Array {
  const end = sealed.length - TAG_SIZE;
  if (end < NONCE_SIZE) throw new Error("it is too short");
  const decipher = createDecipheriv(ALGORITHM, Uint8Array.fromHex(key), sealed.subarray(0, NONCE_SIZE));
  decipher.setAAD(utf8(name)).setAuthTag(sealed.subarray(end));
  return concatBytes([decipher.update(sealed.subarray(NONCE_SIZE, end)), decipher.final()]);
}
