/**
 * Whether `typed` is `name`, apart from one inserted, removed, replaced or transposed letter. Short names must be
 * equal.
 */
export function isTypo(typed: string, name: string): boolean {
  if (name.length < 4) return typed === name;
  let same = 0;
  while (same < typed.length && typed[same] === name[same]) same++;
  const [x, y] = [typed.slice(same), name.slice(same)];
  return x.slice(1) === y.slice(1) || x.slice(1) === y || x === y.slice(1) || x === y[1] + y[0] + y.slice(2);
}
