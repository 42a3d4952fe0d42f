/** Reports an unusable WAL, with the fault, its position, and advice for the operator. */

export class WalError extends Error {
  readonly file: string;
  /** Byte offset in `file`. */
  readonly offset: number;
  /** The part of the message that says what is wrong, without the file, the offset and the advice to the operator. */
  readonly found: string;

  constructor(file: string, offset: number, found: string, advice: string, options?: ErrorOptions) {
    super(`wal: ${file}, byte ${offset}: ${found}; ${advice}`, options);
    this.name = "WalError";
    this.file = file;
    this.offset = offset;
    this.found = found;
  }
}

/** Advice for damaged logs. A repair would have to guess, so the operator needs a good copy. */
export const DAMAGE_ADVICE = "the WAL is damaged and was left unchanged: restore this file from a good copy, " +
  "or this member from a snapshot, or remove the member and add it again with an empty data directory";

export function damage(file: string, offset: number, found: string): WalError {
  return new WalError(file, offset, found, DAMAGE_ADVICE);
}
