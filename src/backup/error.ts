import { ObjectsError } from "../io/objects.ts";

/** An object of the archive is missing, or fails its checks. */
export class DamagedObjectError extends Error {
  constructor(object: string, found: string, options?: ErrorOptions) {
    super(`${object} is damaged: ${found}`, options);
    this.name = "DamagedObjectError";
  }
}

export class MissingObjectError extends DamagedObjectError {
  constructor(object: string) {
    super(object, "it is missing");
  }
}

/** The request cannot be served; the message says what is available instead. */
export class BackupError extends Error {
  override name = "BackupError";
}

/** The store can be read, and has no archive at that address. */
export class NoBackupError extends BackupError {}

/** The archive cannot be read with the keys that were given, or without one. */
export class KeyError extends BackupError {}

export function isDamage(error: unknown): error is Error {
  return error instanceof DamagedObjectError || (error instanceof ObjectsError && error.kind === "damaged");
}

/**
 * Resolves to the result of `read`. If that fails because a backup object is damaged, passes the error to `onDamage`
 * and resolves to undefined. Other errors reject.
 */
export async function unlessDamaged<T>(
  read: Promise<T>,
  onDamage: (error: Error) => void = () => {},
): Promise<T | undefined> {
  try {
    return await read;
  } catch (error) {
    if (!isDamage(error)) throw error;
    onDamage(error);
    return undefined;
  }
}
