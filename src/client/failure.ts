/** Describes a failed connection by its endpoint and its cause. On Node.js, `fetch` itself says only "fetch failed". */

import { EtcdError, isWrongProtocol } from "./error.ts";

/** Whether `fetch` reports why a request has failed. Node, Bun and Deno do; browsers do not. */
export const TELLS_REASONS: boolean =
  (globalThis as { process?: { versions?: { node?: string } } }).process?.versions?.node !== undefined;

/** These patterns classify connection errors by their codes or, on Deno, by their messages. */
const NOT_CONNECTED = /ECONNREFUSED|ConnectionRefused|ENOTFOUND|UND_ERR_CONNECT_TIMEOUT|client error \(Connect\)/;
const UNTRUSTED = /SELF_SIGNED|UNABLE_TO_(?:VERIFY|GET_ISSUER)|UnknownIssuer/;
const NOT_TLS = /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG|InvalidContentType|before secure TLS connection/;
const CLOSED =
  /UND_ERR_SOCKET|ECONNRESET|HPE_|HTTPParserError|Malformed_HTTP|invalid HTTP version|was lost|speak HTTP\/2/;

/**
 * Bun 1.3 repeats a request if a reused connection is lost, and then reports only that the second connection was
 * refused. 1.4.5 is the first Bun that is tested not to.
 */
export function isOldBun(): boolean {
  const [major, minor, patch] = (globalThis as { Bun?: { version: string } }).Bun?.version.match(/\d+/g) ?? [];
  return Number(major) * 1e6 + Number(minor) * 1e3 + Number(patch) < 1_004_005;
}

/** Converts an error of `fetch`. A failure to connect proves the request unsent only if `wasTriedOnce` is set. */
export function fetchFailure(
  reason: unknown,
  endpoint: string,
  hasResponded: boolean,
  wasTriedOnce: boolean,
): EtcdError {
  const isUnsent = wasTriedOnce && NOT_CONNECTED.test(textOf(causesOf(reason)));
  return new EtcdError("UNAVAILABLE", failureText(reason, endpoint, hasResponded), { cause: reason, isUnsent });
}

/** Describes a failure, with advice. If the endpoint has responded before, its scheme and CORS are not blamed. */
export function failureText(reason: unknown, endpoint: string, hasResponded: boolean): string {
  const causes = causesOf(reason);
  const all = textOf(causes);
  const cause = causes.findLast(({ message }) => message !== "");
  // OpenSSL's `message` includes a source location. `reason` is the readable part.
  const text = (cause as { reason?: unknown } | undefined)?.reason ?? cause?.message.trim() ?? reason;
  const advice = UNTRUSTED.test(all)
    ? "; pass the cluster's CA as tls.ca (keelson/grpc) or in NODE_EXTRA_CA_CERTS; for a name in the member's --cert-file, pass that certificate's CA"
    : hasResponded
    ? ""
    : firstContactAdvice(all, reason, endpoint);
  return `request to ${endpoint || "this page's server"} failed: ${text}${advice}`;
}

function textOf(causes: readonly Error[]): string {
  return causes.map((cause) => `${(cause as { code?: unknown }).code} ${cause.name} ${cause.message}`).join("\n");
}

/**
 * Returns an error and its causes, the outermost first. Node.js aggregates the failures of a name with several
 * addresses.
 */
function causesOf(error: unknown): Error[] {
  if (typeof error !== "object" || error === null || !("message" in error)) return [];
  const { cause, errors } = error as AggregateError;
  return [error as Error, ...causesOf(cause ?? errors?.at(-1))];
}

function firstContactAdvice(causes: string, reason: unknown, endpoint: string): string {
  if (NOT_TLS.test(causes)) return "; if the member has no TLS, use http://";
  if (CLOSED.test(causes) && !/^(?:https|unixs):/.test(endpoint)) return "; if the member uses TLS, use https://";
  // A browser reports a CORS refusal and an unreachable server alike, as a TypeError without a reason.
  if (TELLS_REASONS || !(reason instanceof TypeError) || !("location" in globalThis)) return "";
  const { origin } = location;
  if (endpoint === "" || `${endpoint}/`.startsWith(`${origin}/`)) return "";
  const mixed = origin.startsWith("https:") && endpoint.startsWith("http:")
    ? " An https page may also be barred from calling http."
    : "";
  return `: either ${endpoint} is unreachable, or the browser blocked the request (CORS). ` +
    `To allow this page, start the server with --cors ${origin}.${mixed}`;
}

/** Joins the failures of several endpoints into one message that names each endpoint. */
export function failuresText(failures: readonly (readonly [{ readonly endpoint: string }, Error])[]): string {
  return failures
    .map(([{ endpoint }, { message }]) => message.includes(`to ${endpoint} `) ? message : `${endpoint}: ${message}`)
    .join("; ");
}

/** Matches the codes, or on Deno the messages, of permanent failures such as an unknown host or a bad certificate. */
const HOPELESS = /^(ENOTFOUND|EACCES|ERR_TLS|ERR_SSL|CERT_|.*CERT|DNS_)|dns error|invalid peer certificate/;

/** Whether retrying the same endpoint is pointless. A missing Unix socket is retried: its member may be starting. */
export function isHopeless(error: EtcdError): boolean {
  if (isWrongProtocol(error)) return true;
  if (error.cause instanceof AggregateError) return error.cause.errors.every(isHopeless);
  for (let cause: Error | undefined = error; cause; cause = cause.cause as Error | undefined) {
    if (HOPELESS.test(`${(cause as { code?: unknown }).code} ${cause.message}`)) return true;
  }
  return false;
}
