/** A value of the database, or an operation of the log, from which the members cannot be known. */
export class MembershipError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "MembershipError";
  }
}
