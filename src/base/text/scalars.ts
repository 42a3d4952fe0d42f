/** Booleans and integers in flags, headers and queries. */

/** Go's `strconv.ParseBool`. */
export function parseBool(text: string): boolean | undefined {
  return /^(?:1|t|T|true|True|TRUE)$/.test(text) || (/^(?:0|f|F|false|False|FALSE)$/.test(text) ? false : undefined);
}

/** A decimal from 0 to 2^53 - 1, such as a revision or a content length. */
export function parseNatural(text: string): number | undefined {
  return /^\d+$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : undefined;
}

const DIGITS = {
  0: /^(?:0x(?:_?[\da-f])+|0b(?:_?[01])+|0o?(?:_?[0-7])+|0|[1-9](?:_?\d)*)$/i,
  10: /^\d+$/,
  16: /^[\da-f]+$/i,
};

/**
 * Go's `strconv.ParseInt` or `ParseUint` for 64 bits. With base 0, a prefix chooses the base. Returns Go's reason for
 * text that it refuses.
 */
export function parseInteger(
  text: string,
  base: 0 | 10 | 16,
  type: "Int" | "Uint",
): bigint | "invalid syntax" | "value out of range" {
  const digits = type === "Int" ? text.replace(/^[+-]/, "") : text;
  if (!DIGITS[base].test(digits)) return "invalid syntax";
  const literal = base === 0
    ? digits.replaceAll("_", "").replace(/^0(?=\d)/, "0o")
    : base === 16
    ? `0x${digits}`
    : digits;
  // Reject long numbers before parsing, because BigInt takes quadratic time in the number of significant digits.
  if (literal.replace(/^0[box]?0*/i, "").length > 64) return "value out of range";
  const value = text[0] === "-" ? -BigInt(literal) : BigInt(literal);
  return BigInt[`as${type}N`](64, value) === value ? value : "value out of range";
}

/** A lease ID in hexadecimal. etcdctl writes a negative one with a sign, and Keelson as its two's complement. */
export function leaseIdOf(text: string): bigint | undefined {
  const id = parseInteger(text, 16, /^[+-]/.test(text) ? "Int" : "Uint");
  return typeof id === "bigint" ? BigInt.asIntN(64, id) : undefined;
}
