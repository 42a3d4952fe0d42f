/** Limits shared by several files of this folder. */

/** Bytes that a thread may hold for one client before the other threads learn of it. */
export const TALLY_UNIT_SIZE = 16 * 1024;
/** An address must leave half as many connections free as it holds, but at most this many, since it may be a proxy. */
export const CONNECTIONS_LEFT_MAX = 2048;
/** A transfer has stalled if its client has read or sent fewer than this many bytes in STALL_MS. */
export const STALL_PROGRESS_MIN = 16 * 1024;
export const STALL_MS = 10_000;
/**
 * Limits on one client's total memory, as fractions of the space that other clients leave in the shared pool. The
 * client is granted memory of a kind only while its total stays within the fraction for that kind. The fractions rise,
 * so a client that is refused one kind still gets the later kinds.
 */
export const Fraction = {
  /** Requests beyond the client's part of the transit pool: see `BudgetShare.mayBorrow`. */
  BORROWED: 0.6,
  /** Watchers and their streams. */
  LASTING: 2 / 3,
  /** Large reservations in transit, and responses that are copied without a reservation: see `MemoryBudget.isTight`. */
  LARGE: 0.7,
  /** Reservations in transit of up to SMALL_SIZE_MAX. */
  SMALL: 0.72,
  /** The bookkeeping and the queues of open calls. */
  CALLS: 3 / 4,
} as const;
