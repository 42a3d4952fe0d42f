/**
 * Whether `typed` is `name`, apart from one inserted, removed, replaced or transposed letter. Short names must be
 * equal.
 *
 * A start calls this six times for each environment variable, and Kubernetes sets seven for each Service. The library
 * `damerau-levenshtein` takes three times as long, which adds 55 ms for 1,000 Services.
 */
export function isTypo(typed: string, name: string): boolean {
  if (name.length < 4) return typed === name;
  let same = 0;
  while (same < typed.length && typed[same] === name[same]) same++;
  const x = typed.slice(same);
  const y = name.slice(same);
  return x.slice(1) === y.slice(1) || x.slice(1) === y || x === y.slice(1) || x === y[1] + y[0] + y.slice(2);
}

/** Typos are detected only in settings of at least this length. Shorter ones are one letter away from ordinary words. */
const SETTING_LENGTH_MIN = 7;

/** Whether `written` is the setting `name` or a typo of it, ignoring case and separators. */
export function isNearMiss(written: string, name: string): boolean {
  const a = lettersOf(written);
  const b = lettersOf(name);
  return a === b || (b.replace(/^etcd|^keelson/, "").length >= SETTING_LENGTH_MIN && isTypo(a, b));
}

/** A quick test of whether `written` could be a misspelling of a setting whose name begins with `prefix`. */
export function beginsNear(written: string, prefix: string): boolean {
  const a = lettersOf(written);
  const b = lettersOf(prefix);
  return [-1, 0, 1].some((extra) => isTypo(a.slice(0, b.length + extra), b));
}

function lettersOf(text: string): string {
  return text.toLowerCase().replace(/[^a-z\d]/g, "");
}
