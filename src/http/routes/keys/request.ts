/**
 * Parses a request's path and query. They are percent-decoded once, and held as Latin-1 text until they are validated.
 */

import * as v from "valibot";
import { bytesFromLatin1, utf8Text } from "../../../base/bytes.ts";
import { parseTtl } from "../../../base/text/duration.ts";
import { fitsPath, urlText } from "../../../base/text/key_text.ts";
import { parseBool, parseNatural } from "../../../base/text/scalars.ts";
import { readBytes, RequestRoom } from "../../call/mod.ts";
import { type HttpRequest, KEYS_PATH } from "../../exchange/mod.ts";
import { badRequest } from "./errors.ts";

/** The default and maximum number of items on a page. */
export const PAGE_LENGTH_MAX = 1000n;

const KEYS_TARGET = /^\/kv(?:\/|$)/;

/** The parameter that jQuery and others add to a read, so that no cache serves it. */
const CACHE_BUSTER = "_";

/** Parameters by name. A key in the path is the parameter `key`. */
export type Query = Readonly<Record<string, string>>;

/** Parses the parameters of a /kv request from its path and query string. Throws an RpcError if they are malformed. */
export function queryOf({ method, target, sentPath: path }: HttpRequest): Query {
  if (!KEYS_TARGET.test(path)) throw badRequest(`the path must begin with ${KEYS_PATH}`);
  const query: Record<string, string> = Object.create(null);
  if (path !== KEYS_PATH) query.key = keyOf(path.slice(KEYS_PATH.length + 1));
  for (const pair of target.slice(path.length + 1).replaceAll("+", " ").split("&")) {
    if (pair === "") continue;
    const end = pair.includes("=") ? pair.indexOf("=") : pair.length;
    const name = decoded(pair.slice(0, end));
    if (name === CACHE_BUSTER && (method === "GET" || method === "HEAD")) continue;
    if (name in query) throw badRequest(`${quoted(name)} is given more than once`);
    query[name] = decoded(pair.slice(end + 1));
  }
  return query;
}

/** Rejects with an RpcError if the request has a body. `what` names the request in that error. */
export async function readNoBody(request: HttpRequest, what: string): Promise<void> {
  await readBytes(request, new RequestRoom(request, 0), () => badRequest(`${what} takes no body`));
}

function keyOf(rest: string): string {
  const key = decoded(rest);
  if (fitsPath(key)) return key;
  const text = urlText(bytesFromLatin1(key));
  const list = key === "" || key.endsWith("/") ? `, or list keys with /kv?prefix=${text}` : "";
  throw badRequest(`browsers and proxies rewrite empty and dot segments; name this key with /kv?key=${text}${list}`);
}

function decoded(text: string): string {
  return text.replace(/%([0-9a-f]{2})?/gi, (_, digits?: string) => {
    if (digits === undefined) {
      throw badRequest('"%" must be followed by two hexadecimal digits; write "%25" for itself');
    }
    return String.fromCharCode(parseInt(digits, 16));
  });
}

function quoted(name: string): string {
  return JSON.stringify(utf8Text(bytesFromLatin1(name.slice(0, 64))));
}

const BYTES = v.pipe(v.string(), v.transform(bytesFromLatin1));
const KEY = v.pipe(v.string(), v.nonEmpty("must not be empty"), v.transform(bytesFromLatin1));
const FLAG = v.optional(v.pipe(
  v.string(),
  v.transform((text) => text === "" || parseBool(text.toLowerCase())),
  v.boolean("must be true, false or without a value"),
));
const POSITIVE = v.pipe(
  v.string(),
  v.transform((text) => BigInt(parseNatural(text) ?? 0)),
  v.minValue(1n, "must be a positive integer"),
);
const LIMIT = v.pipe(POSITIVE, v.maxValue(PAGE_LENGTH_MAX, `must be at most ${PAGE_LENGTH_MAX}`));
const TTL = v.pipe(
  v.string(),
  v.transform(parseTtl),
  v.check((seconds) => Number.isSafeInteger(seconds) && seconds > 0, "must be whole seconds, such as 30s or 5m"),
);
const READ = { revision: v.optional(POSITIVE), serializable: FLAG, watch: FLAG };
const PAGE = { prefix: BYTES, after: v.optional(BYTES), limit: v.optional(LIMIT), children: FLAG, ...READ };
/** The parameters of a watch. `stream` is accepted and ignored, because the Go library r3labs/sse adds it. */
const WATCH = { watch: FLAG, lastEventId: v.optional(v.string(), ""), stream: v.optional(v.string()) };

/**
 * The query parameters of each kind of request. A flag that selects a kind, such as `watch`, is also accepted in the
 * other kinds if it is false.
 */
const FORMS = {
  "a get": v.object({ key: KEY, ...READ }),
  "a list": v.object({ ...PAGE, keys: FLAG }),
  "a list of children": v.object(PAGE),
  "a watch of a key": v.object({ key: KEY, ...WATCH }),
  "a watch of a prefix": v.object({ prefix: BYTES, ...WATCH }),
  "a put": v.object({ key: KEY, ttl: v.optional(TTL) }),
  "a renewal": v.object({ key: KEY, renew: FLAG }),
  "a delete": v.object({ key: KEY }),
};

/** Whether a flag is on. An invalid value is left for `parametersOf` to refuse. */
export function isSet(query: Query, name: string): boolean {
  return name in query && v.safeParse(FLAG, query[name]).output !== false;
}

/**
 * Validates `query` against the schema for one kind of request (`form`), and returns the parsed parameters. Throws an
 * RpcError that names the invalid parameter.
 */
export function parametersOf<Form extends keyof typeof FORMS>(
  form: Form,
  query: Query,
): v.InferOutput<typeof FORMS[Form]> {
  const names = Object.keys(FORMS[form].entries);
  const unknown = Object.keys(query).find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw badRequest(`${form} has no parameter ${quoted(unknown)}; it takes ${names.join(", ")}`);
  }
  const { success, output, issues } = v.safeParse(FORMS[form], query);
  if (success) return output;
  const name = v.getDotPath(issues[0])!;
  if (name in query) throw badRequest(`${quoted(name)} ${issues[0].message}`);
  throw badRequest("name a key with /kv/KEY or /kv?key=KEY, or list keys with GET /kv?prefix=");
}
