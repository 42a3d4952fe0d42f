/**
 * Returns the result of `operation`, or undefined if it throws. It is for failures whose cause does not matter. If
 * `expected` is given, an error of any other class is thrown again.
 */
export function attempt<T>(operation: () => T, expected?: new (...values: never[]) => Error): T | undefined {
  try {
    return operation();
  } catch (error) {
    if (expected !== undefined && !(error instanceof expected)) throw error;
    return undefined;
  }
}
