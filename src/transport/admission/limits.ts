/** Limits shared by several files of this folder. */

/** Bytes that a thread may hold for one client before the other threads learn of it. */
export const TALLY_UNIT_SIZE = 16 * 1024;
/**
 * A client address must leave one connection slot free for every two that it uses. It never has to leave more than this
 * many, since it may be a proxy for many clients.
 */
export const CONNECTIONS_LEFT_MAX = 2048;
/**
 * Limits on one client's total memory, as fractions of the space that other clients leave in the shared pool. The
 * client is granted memory of a kind only while its total stays within the fraction for that kind. The fractions rise,
 * so a client that is refused one kind still gets the later kinds.
 */
export const Fraction = {
  /** Requests that are admitted although the client's memory for requests is used up: see `BudgetShare.mayBorrow`. */
  BORROWED: 0.6,
  /** The fraction for long-lived memory: that of watchers and their streams. */
  LASTING: 2 / 3,
  /** Large requests and responses, and responses that are copied without a reservation: see `MemoryBudget.isTight`. */
  LARGE: 0.7,
  /** Requests and responses of up to SMALL_SIZE_MAX (budget.ts). */
  SMALL: 0.72,
  /** The fraction for the memory of open calls: their bookkeeping and their queues. */
  CALLS: 3 / 4,
} as const;
