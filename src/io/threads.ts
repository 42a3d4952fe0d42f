/**
 * Lets threads wake each other. The real implementation is in io/system; the simulation delays and reorders wake-ups.
 */
export interface Waker {
  /**
   * Calls `onWake` once, in a later turn of the event loop: soon if `cell[0]` is not `value`, or else after the next
   * `wake`.
   */
  wait(cell: Int32Array, value: number, onWake: () => void): void;
  /** Wakes the thread that waits on this cell of shared memory, if there is one. */
  wake(cell: Int32Array): void;
}
