/** The static table (RFC 7541, appendix A; frozen: on the wire). Index 0 is not used. */
import { STATIC_FIELDS } from "../common/mod.ts";
import { fieldNamed, type HeaderField } from "./field.ts";

export const STATIC_TABLE: readonly HeaderField[] = [
  fieldNamed("", false),
  // The ":status" entries get a `flaw`, which is correct because they are invalid in a request.
  ...STATIC_FIELDS.map(([name, value]) => fieldNamed(name, true).withValue(value, true)),
];
