/**
 * A broken invariant: an error in this program, never a response to input. Ends the process when nothing catches it.
 */
export class AssertionError extends Error {
  constructor(message: string) {
    super(`assertion failed: ${message}`);
    this.name = "AssertionError";
  }
}

/** Assertions stay enabled in production, because a crash is recoverable and a wrongly applied entry is not. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}
