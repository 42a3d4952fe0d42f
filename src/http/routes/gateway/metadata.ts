/** HTTP request headers as the metadata of a call: grpc-gateway's default rules. */

import { parseInteger } from "../../../base/text/scalars.ts";
import { Code, type Metadata, RpcError, TIMEOUT_UNIT_MS } from "../../../transport/rpc/call/mod.ts";

const METADATA_PREFIX = "grpc-metadata-";

/**
 * Maps the headers that are forwarded without METADATA_PREFIX to their metadata names. grpc-gateway forwards more, but
 * methods read only these.
 */
const PASSED_HEADERS = new Map([["authorization", "authorization"], ["accept", "grpcgateway-accept"]]);

export interface GatewayContext {
  readonly metadata: Metadata;
  /** Milliseconds the call may take; Infinity where the client set none. */
  readonly timeoutMs: number;
}

/** Reads a call's metadata and timeout from HTTP headers. Throws an INVALID_ARGUMENT RpcError for a malformed one. */
export function gatewayContext(headers: ReadonlyMap<string, string>): GatewayContext {
  const timeoutMs = timeoutOf(headers.get("grpc-timeout"));
  const metadata = new Map<string, string>();
  headers.forEach((value, name) => {
    const key = name.startsWith(METADATA_PREFIX) ? name.slice(METADATA_PREFIX.length) : PASSED_HEADERS.get(name);
    if (key === undefined || !/^[0-9a-z_.-]*$/.test(key)) return;
    if (name.endsWith("-bin")) checkBinary(name, value);
    else if (name !== "authorization" && !/^[\x20-\x7e]*$/.test(value)) return;
    if (!metadata.has(key)) metadata.set(key, value);
  });
  return { metadata, timeoutMs };
}

function timeoutOf(header: string | undefined): number {
  if (header === undefined || header === "") return Infinity;
  const match = /^([+-]?[0-9]+)([HMSmun])$/.exec(header);
  if (match === null || typeof parseInteger(match[1], 10, "Int") !== "bigint") {
    throw new RpcError(Code.INVALID_ARGUMENT, `invalid grpc-timeout: ${header}`);
  }
  const timeoutMs = Number(match[1]) * TIMEOUT_UNIT_MS[match[2]];
  return timeoutMs === 0 ? Infinity : timeoutMs;
}

function checkBinary(name: string, value: string): void {
  const isPadded = value.length % 4 === 0;
  const content = isPadded ? value.replace(/={1,2}$/, "") : value;
  const bad = content.search(/[^A-Za-z0-9+/]/);
  if (bad < 0 && content.length % 4 !== 1) return;
  const canonical = name.replace(/(^|-)([a-z])/g, (part) => part.toUpperCase());
  const offset = bad < 0 ? content.length - 1 : bad;
  throw new RpcError(
    Code.INVALID_ARGUMENT,
    `invalid binary header ${canonical}: illegal base64 data at input byte ${offset}`,
  );
}
