/** Shrinks a failing life, by removing the steps that the failure does not need. */

/**
 * `fails` runs a life with the given steps. Returns the shortest list that failed. It removes halves first and single
 * steps last, from early to late, until no step can be removed or the time is over.
 */
export async function shrink(
  steps: readonly number[],
  fails: (steps: readonly number[]) => Promise<boolean>,
  isOver: () => boolean,
): Promise<readonly number[]> {
  let shortest = steps;
  for (let size = Math.ceil(steps.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let start = 0; start < shortest.length && !isOver();) {
      const candidate = shortest.toSpliced(start, size);
      if (await fails(candidate)) shortest = candidate;
      else start += size;
    }
  }
  return shortest;
}
