/**
 * Admission control: the memory, request rate and CPU time that each client may use.
 *
 * It knows nothing of protocols or of what requests mean.
 *
 * Read: client_account (rate_meter), tenancy, budget, reservation, login_attempts, scheduler (time_account).
 */

export {
  Budget,
  BudgetShare,
  BUFFERED_BYTES_MIN,
  CLIENT_WAIT_MS,
  type ClientLimits,
  type MemoryBudget,
  RPC_BUFFERED_BYTES_MAX,
  type Wait,
} from "./budget.ts";
export { clientAddress } from "./client_account.ts";
export { LoginAttempts } from "./login_attempts.ts";
export { Reservation } from "./reservation.ts";
export { type ClientJob, type Pacing, Scheduler } from "./scheduler.ts";
export { TimeAccount } from "./time_account.ts";
