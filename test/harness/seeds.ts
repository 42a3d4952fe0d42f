/** The seeds of random tests. They are fixed, unless a run asks for new ones. */

const NEW_SEED_COUNT = 4;

/** With KEELSON_SEED=N in the environment, N and the next ones replace the fixed seeds. `.ci/search` sets it. */
export function seeds(fixed: readonly number[]): number[] {
  const first = Number(process.env.KEELSON_SEED ?? "");
  if (!Number.isSafeInteger(first) || first <= 0) return [...fixed];
  return Array.from({ length: NEW_SEED_COUNT }, (_, i) => first + i);
}
