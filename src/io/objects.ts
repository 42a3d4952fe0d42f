/**
 * The interface of an object store such as S3, which holds named objects. `io/stores` implements it for a
 * directory, S3 and Azure. Tests use an implementation that loses responses.
 */

export type ObjectsFault = "away" | "refused" | "full" | "damaged";

/**
 * A request to the object store failed. An upload may still have succeeded. "away": it may work later. "refused": the
 * operator has to change something first. "full": space must be freed. "damaged": the object is there, and is not what
 * was stored.
 */
export class ObjectsError extends Error {
  readonly kind: ObjectsFault;

  constructor(kind: ObjectsFault, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "ObjectsError";
    this.kind = kind;
  }
}

export interface StoredObject {
  readonly name: string;
  readonly size: number;
}

/** The encryption of an object store. A key is 32 bytes in lowercase hexadecimal. */
export interface Sealing {
  /** The first key encrypts new objects, and each of them decrypts. */
  readonly keys: readonly string[];
  use(keys: readonly string[]): void;
  /** Like `Objects.read`, but also says which key has decrypted the object. */
  open(name: string): Promise<{ readonly data: Uint8Array; readonly key: string } | undefined>;
  /** Like `Objects.replace`, but encrypts with `key`. */
  seal(name: string, data: Uint8Array, key: string): Promise<void>;
}

/** An object store, such as an S3 bucket. Object names are paths with slashes. All methods reject with ObjectsError. */
export interface Objects {
  /** The object store's URL, as the user gave it. */
  readonly address: string;
  /** This is set if the objects are encrypted. */
  readonly sealing?: Sealing;
  /**
   * Stores an object, durable once this resolves. Resolves to false, and changes nothing, if the name exists, possibly
   * from an earlier attempt of this very call. On an object store without conditional writes, concurrent calls for the
   * same name may all succeed.
   */
  create(name: string, data: Uint8Array): Promise<boolean>;
  /** Stores an object in place of any other of that name, atomically. Only a rotation of the key needs this. */
  replace(name: string, data: Uint8Array): Promise<void>;
  /** The object, or its first `sizeMax` bytes. Resolves to undefined if it does not exist. */
  read(name: string, sizeMax?: number): Promise<Uint8Array | undefined>;
  /**
   * The first `countMax` objects whose names begin with `prefix` and sort after `after`, in the order of their names.
   */
  list(prefix: string, after?: string, countMax?: number): Promise<StoredObject[]>;
  /** Lists the direct subfolders of `prefix`, which is "" or ends with a slash. */
  folders(prefix: string): Promise<string[]>;
  /** Removes an object. It is not an error if the object does not exist. */
  remove(name: string): Promise<void>;
}
