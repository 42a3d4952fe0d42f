/** Thrown for a database record or a log entry whose membership data cannot be used. */
export class MembershipError extends Error {
  override name = "MembershipError";
}
