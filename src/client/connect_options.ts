/** The arguments of `connect`, over either protocol. */

import { percentDecoded } from "../base/text/percent_encoding.ts";
import { endpointList } from "./arguments.ts";
import type { CallerOptions } from "./caller.ts";
import { FUNCTION, OptionSet, type Rule, STRING } from "./options.ts";

const AMOUNT: Rule = ["a number of at least 0", (given) => typeof given !== "object" && Number(given) >= 0];

export const CONNECT: OptionSet = new OptionSet({
  user: STRING,
  password: STRING,
  token: ["a string, or a function that returns one", (given) => ["string", "function"].includes(typeof given)],
  onToken: FUNCTION,
  connectTimeoutMs: AMOUNT,
  requestSizeMax: AMOUNT,
}, {
  "username auth credentials": "pass { user, password } or { token }",
  "namespace": "put the namespace's prefix into each key",
  "ca cert cacert rootCertificate secretFile": 'pass { tls: { ca, cert, key } } to connect of "keelson/grpc"',
});

/** Matches "user:password@" in an endpoint. A password may contain "/", but an "@" in a URL's path must not match. */
const CREDENTIALS = /^(?!unixs?:)(\w+:\/\/|(?!\w+:\/\/))([^/]*|[^/:[]*:(?!\d+\/).*)@/is;

/**
 * Validates the credentials, and moves any from the URLs into the options, so that no error message shows a password.
 * Throws a TypeError.
 */
export function separateLogin<Options extends CallerOptions>(
  endpoints: string | readonly string[],
  options: Options,
): [endpoints: string[], options: Options] {
  const list = endpointList(endpoints);
  const { user, password, token } = options;
  if (!token && (user ? typeof password !== "string" : password)) {
    throw new TypeError("the options user and password must be given together");
  }
  const inUrl = list.map((endpoint) => CREDENTIALS.exec(endpoint)?.[2]).find((text) => text?.includes(":"));
  const [name, ...rest] = inUrl?.split(":").map(percentDecoded) ?? [];
  const login = name === undefined || user || token ? options : { ...options, user: name, password: rest.join(":") };
  return [list.map((endpoint) => endpoint.replace(CREDENTIALS, "$1")), login];
}
