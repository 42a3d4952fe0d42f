/** Validates a hand-written request. The encoder trusts its input, and would encode a wrong type as garbage. */

import { isRecord, isUint8Array, wrongType } from "./arguments.ts";
import type { Schema } from "./messages/mod.ts";
import { BOOLEAN, type Rule, stemOf, STRING } from "./options.ts";

const BIGINT: Rule = ["a bigint", (given) => typeof given === "bigint" || given === 0];
const INTEGER: Rule = ["an integer", (given) => Number.isInteger(given) || typeof given === "bigint"];
const NUMBER: Rule = ["a number", (given) => typeof given === "number"];
const RULES: Readonly<Record<string, Rule>> = {
  int64: BIGINT,
  uint64: BIGINT,
  int32: INTEGER,
  uint32: INTEGER,
  enum: INTEGER,
  double: NUMBER,
  float: NUMBER,
  bool: BOOLEAN,
  string: STRING,
  bytes: ["a Uint8Array", (given) => isUint8Array(given) || given === ""],
};

/** Throws a TypeError for a field of the wrong type, and for one in another spelling, such as `rangeEnd`. */
export function checkMessage(schema: Schema<unknown>, message: unknown): void {
  if (!isRecord(message)) throw wrongType(`a ${schema.name}`, "an object", message);
  for (const [name, given] of Object.entries(message)) {
    if (given === undefined) continue;
    const field = schema.fields.find(([known]) => known === name)?.[1];
    const place = `${schema.name}.${name}`;
    if (field === undefined) {
      const meant = schema.fields.find(([known]) => stemOf(known) === stemOf(name))?.[0];
      if (meant !== undefined && !(meant in message)) {
        throw new TypeError(`there is no ${place}: did you mean ${meant}?`);
      }
      continue;
    }
    if (field.isRepeated && !Array.isArray(given)) throw wrongType(place, "an array", given);
    for (const item of field.isRepeated ? given as unknown[] : [given]) {
      if (field.schema !== undefined) checkMessage(field.schema(), item);
      else if (!RULES[field.type][1](item)) throw wrongType(place, RULES[field.type][0], item);
    }
  }
}
