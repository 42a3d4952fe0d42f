/** Selects the headers that are forwarded to the cluster, and converts errors between the cluster and the client. */

import { detailsOf } from "../../../base/errors/details.ts";
import { EtcdError, STATUS_NAMES, type StatusName } from "../../../client/mod.ts";
import type { HttpField } from "../../../io/net.ts";
import { type Call, type Code, errorWithDetails, type RpcError } from "../../../transport/rpc/call/mod.ts";

/** The forwarded headers, such as the caller's credentials and whether the call requires a leader. */
const NAMES = ["token", "authorization", "hasleader", "keelson-maintenance"] as const;

const NOTHING: readonly HttpField[] = [];

export function passedHeaders({ metadata }: Call): readonly HttpField[] {
  let headers: HttpField[] | undefined;
  for (const name of NAMES) {
    const value = metadata.get(name);
    if (value !== undefined) (headers ??= []).push([name, value]);
  }
  return headers ?? NOTHING;
}

/** Returns a key that is equal for calls with the same forwarded headers, which the cluster treats alike. */
export function headersKey(headers: readonly HttpField[]): string {
  return headers.length === 0 ? "" : JSON.stringify(headers);
}

export function asRpcError({ status, message, details }: EtcdError): RpcError {
  return errorWithDetails(STATUS_NAMES.indexOf(status) as Code, message, details);
}

/** Converts one of the proxy's own errors to the type of the cluster's errors, so that the same code handles both. */
export function asUpstreamError({ code, message, details }: RpcError): EtcdError {
  return new EtcdError(STATUS_NAMES[code] as StatusName, message, { details: detailsOf(details) });
}
