/** Sizes in bytes as etcd's logs write them ("2.1 GB"): decimal units, a decimal place below ten. */

const UNITS = ["B", "kB", "MB", "GB", "TB", "PB"];

export function formatSize(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  let unit = 0;
  let value = bytes;
  for (; value >= 1000 && unit < UNITS.length - 1; unit++) value /= 1000;
  const rounded = Math.round(value * 10) / 10;
  return `${rounded < 10 ? rounded.toFixed(1) : roundHalfToEven(rounded)} ${UNITS[unit]}`;
}

/** Rounds ties to the even number, as Go's formatting does: 20.5 becomes 20. */
function roundHalfToEven(value: number): number {
  const floor = Math.floor(value);
  return value - floor === 0.5 && floor % 2 === 0 ? floor : Math.round(value);
}

/**
 * Reads "1000", "500MB", "1.5GiB", or "2Gi" as Kubernetes writes it. Undefined for any other text, for a size beyond
 * 2^53, and for a positive size below one byte, which must not turn into 0.
 */
export function parseSize(text: string): number | undefined {
  const match = /^(\d+(?:\.\d+)?) ?(?:([kmgtp])(i)?)?b?$/i.exec(text);
  if (match === null) return undefined;
  const [, amount, unit, binary] = match;
  const exponent = unit === undefined ? 0 : "kmgtp".indexOf(unit.toLowerCase()) + 1;
  const size = Number(amount) * (binary === undefined ? 1000 : 1024) ** exponent;
  return size > Number.MAX_SAFE_INTEGER || (size > 0 && size < 1) ? undefined : Math.round(size);
}
