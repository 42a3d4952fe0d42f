/**
 * Objects that only a holder of the key can read: AES-256-GCM, each object whole (frozen: in archives).
 *
 *     | nonce, 12 bytes | encrypted data | tag, 16 bytes |
 *
 * The name is authenticated with the data, so that one object cannot be passed off as another.
 */

import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { concatBytes, utf8 } from "../../base/bytes.ts";
import { type Objects, ObjectsError, type StoredObject } from "../objects.ts";

const ALGORITHM = "aes-256-gcm";
const NONCE_SIZE = 12;
const TAG_SIZE = 16;

export class SealedObjects implements Objects {
  readonly address: string;
  readonly #objects: Objects;
  readonly #key: Uint8Array;

  /** Wraps the object store `objects` so that its objects are encrypted with `key`, an AES key of 32 bytes. */
  constructor(objects: Objects, key: Uint8Array) {
    this.address = objects.address;
    this.#objects = objects;
    this.#key = key;
  }

  create(name: string, data: Uint8Array): Promise<boolean> {
    const nonce = randomBytes(NONCE_SIZE);
    const cipher = createCipheriv(ALGORITHM, this.#key, nonce).setAAD(utf8(name));
    return this.#objects.create(name, concatBytes([nonce, cipher.update(data), cipher.final(), cipher.getAuthTag()]));
  }

  /** Always reads the whole object, because a part of it cannot be authenticated. */
  async read(name: string, sizeMax?: number): Promise<Uint8Array | undefined> {
    const sealed = await this.#objects.read(name);
    if (sealed === undefined) return undefined;
    const end = sealed.length - TAG_SIZE;
    try {
      if (end < NONCE_SIZE) throw new Error("it is too short");
      const decipher = createDecipheriv(ALGORITHM, this.#key, sealed.subarray(0, NONCE_SIZE));
      decipher.setAAD(utf8(name)).setAuthTag(sealed.subarray(end));
      const data = concatBytes([decipher.update(sealed.subarray(NONCE_SIZE, end)), decipher.final()]);
      return sizeMax === undefined ? data : data.subarray(0, sizeMax);
    } catch (error) {
      throw new ObjectsError("damaged", `${name} cannot be decrypted: it is damaged, or was written with another key`, {
        cause: error,
      });
    }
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
