/** A directory that cannot be used. The text says why, and what the operator can do. */
export class DataDirectoryError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "DataDirectoryError";
  }
}

/** The error that a read of a damaged value fails with. */
export class DamagedValueError extends DataDirectoryError {
  /** The part of the message that names the file, the key and the cause, without the advice to the operator. */
  readonly finding: string;

  constructor(finding: string, advice: string) {
    super(`${finding}. ${advice}`);
    this.finding = finding;
  }
}
