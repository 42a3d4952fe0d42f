/**
 * Errors for arguments of the wrong type, which JavaScript callers can pass and which would otherwise be stored as
 * garbage.
 */

/** Builds an error such as "the value must be a string or a Uint8Array, but is a number: pass String(value)". */
export function wrongType(name: string, expected: string, given: unknown, advice?: string): TypeError {
  return new TypeError(`${name} must be ${expected}, but is ${kindOf(given)}${advice ? `: ${advice}` : ""}`);
}

/** Builds the error for a key or value that is neither a string nor a Uint8Array. */
export function notBytes(name: string, given: unknown): TypeError {
  return wrongType(`the ${name}`, "a string or a Uint8Array", given, conversionOf(name, given));
}

function conversionOf(name: string, given: unknown): string | undefined {
  if (given === undefined || given === null || typeof given === "function") return undefined;
  if (typeof given !== "object") return `pass String(${name})`;
  if (given instanceof Promise) return "await it first";
  if (given instanceof ArrayBuffer) return `pass new Uint8Array(${name})`;
  if (ArrayBuffer.isView(given)) return `pass new Uint8Array(${name}.buffer, ${name}.byteOffset, ${name}.byteLength)`;
  return name === "value" ? "pass JSON.stringify(value)" : undefined;
}

function kindOf(given: unknown): string {
  if (given === undefined || given === null || Number.isNaN(given)) return String(given);
  if (typeof given === "number" && !(Number.isSafeInteger(given) && given > 0)) return String(given);
  if (Array.isArray(given)) return given.length === 0 ? "an empty array" : "an array";
  const kind = typeof given === "object" ? tagOf(given).replace("Object", "object") : typeof given;
  return `${/^[aeio]/i.test(kind) ? "an" : "a"} ${kind}`;
}

function tagOf(given: unknown): string {
  return Object.prototype.toString.call(given).slice("[object ".length, -1);
}

/** Unlike `instanceof`, this also accepts a Uint8Array from another realm, as under Jest or from an iframe. */
export function isUint8Array(given: unknown): given is Uint8Array {
  return given instanceof Uint8Array || tagOf(given) === "Uint8Array";
}

/** Whether `given` is a plain data object, rather than an array, promise, map, date or the like. */
export function isRecord(given: unknown): given is Record<string, unknown> {
  return typeof given === "object" && given !== null && !(Symbol.iterator in given) && !("then" in given) &&
    tagOf(given) !== "Date";
}

/** Whether `given` is a safe integer, a bigint, or a decimal integer in a string, as from JSON or the environment. */
export function isInteger(given: unknown): given is number | bigint | string {
  return typeof given === "bigint" || Number.isSafeInteger(given) ||
    (typeof given === "string" && /^-?\d+$/.test(given));
}

/** Throws a TypeError for arguments that a function would ignore. */
export function refuseMore(rest: readonly unknown[], advice: string): void {
  if (rest.some((given) => given !== undefined)) throw new TypeError(`too many arguments: ${advice}`);
}

/** Returns the endpoints as an array. Throws a TypeError if there are none, or if one is not a string. */
export function endpointList(endpoints: string | readonly string[]): readonly string[] {
  const list = [endpoints].flat();
  if (list.length > 0 && list.every((endpoint) => typeof endpoint === "string")) return list;
  throw wrongType("the endpoints", "a string or an array of strings", endpoints, 'pass "http://localhost:2379"');
}
