/** Failures that the user can act on. The command line and the console each add their own advice by `kind`. */

export type RollbackErrorKind =
  /** The revision to go back to is compacted. */
  | "compacted"
  /** The revision that the plan compares with is compacted. */
  | "base_compacted"
  | "future"
  /** etcd's revision exceeds 2^53, so a JavaScript number cannot represent it exactly. */
  | "revision_too_large"
  /** The server records no times, because it is etcd. */
  | "no_times"
  /** The member cannot tell the revision of that time. */
  | "unknown_time"
  /** The plan's changes are kept in memory instead of in a plan file, and exceed the size limit for that. */
  | "memory"
  | "permission"
  | "quota"
  /** One key with its value exceeds the server's request limit. */
  | "too_large";

export class RollbackError extends Error {
  readonly kind: RollbackErrorKind;
  /** The key, if the failure is about one. */
  readonly key: Uint8Array | undefined;

  constructor(kind: RollbackErrorKind, message: string, key?: Uint8Array, options?: ErrorOptions) {
    super(message, options);
    this.name = "RollbackError";
    this.kind = kind;
    this.key = key;
  }
}
