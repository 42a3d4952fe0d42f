/** Returns the result of `operation`, or undefined if it throws. It is for failures whose cause does not matter. */
export function attempt<T>(operation: () => T): T | undefined {
  try {
    return operation();
  } catch {
    return undefined;
  }
}
