/** The static table (RFC 7541, appendix A; frozen: on the wire). Index 0 is not used. */
import { STATIC_FIELDS } from "../common/mod.ts";
import { fieldNamed, type HeaderField } from "./field.ts";

export const STATIC_TABLE: readonly HeaderField[] = [
  fieldNamed("", false),
  // ":status" among them is flawed, as it must be in a request.
  ...STATIC_FIELDS.map(([name, value]) => fieldNamed(name, true).withValue(value, true)),
];
