import { TIMEOUT_UNIT_MS } from "../call/mod.ts";
import { goQuote } from "./go_quote.ts";

/** Parses a `grpc-timeout` into milliseconds; where it is malformed, returns grpc-go's text about it. */
export function parseTimeout(value: string): number | string {
  if (value.length < 2) return `transport: timeout string is too short: ${goQuote(value)}`;
  if (value.length > 9) return `transport: timeout string is too long: ${goQuote(value)}`;
  const unitMs = TIMEOUT_UNIT_MS[value[value.length - 1]];
  if (unitMs === undefined) return `transport: timeout unit is not recognized: ${goQuote(value)}`;
  let amount = 0;
  for (let i = 0; i < value.length - 1; i++) {
    const digit = value.charCodeAt(i) - 0x30;
    if (digit < 0 || digit > 9) return `strconv.ParseUint: parsing ${goQuote(value.slice(0, -1))}: invalid syntax`;
    amount = amount * 10 + digit;
  }
  return amount * unitMs;
}
