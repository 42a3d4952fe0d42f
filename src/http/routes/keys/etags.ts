/**
 * ETags, and the conditional headers of RFC 9110, section 13.
 *
 * An ETag is `"CLUSTER-REVISION-CHECKSUM"`. A cluster that is wiped or restored repeats its ID and its revisions, so
 * the CRC-32C of the value is needed too.
 */

import { updateCrc32c } from "../../../base/crc32c.ts";
import { listOf } from "../../../base/text/header_values.ts";
import { parseNatural } from "../../../base/text/scalars.ts";
import type { KeyValue } from "../../../gen/mvccpb/kv_pb.ts";
import type { HttpRequest } from "../../exchange/mod.ts";
import { badRequest } from "./errors.ts";

const CONDITIONS = ["if-match", "if-none-match", "if-modified-since", "if-unmodified-since"] as const;
type Condition = typeof CONDITIONS[number];

const ETAG = /^(?:W\/)?("[^"]*")$/;
/**
 * Extracts our fields from an ETag and ignores any suffix. Compressing proxies weaken an ETag or append to it, as
 * Apache does with `-gzip`, although the value is unchanged.
 */
const FIELDS = /^"([0-9a-f]+-\d+-[0-9a-f]+)\W/;

export function etagOf(clusterId: string, { modRevision, value }: Pick<KeyValue, "modRevision" | "value">): string {
  return `"${clusterId}-${modRevision}-${updateCrc32c(0, value).toString(16)}"`;
}

/** Returns the mod revision in an ETag, or undefined if the ETag is not from this cluster. */
export function modRevisionOf(clusterId: string, etag: string): bigint | undefined {
  const [, cluster, revision] = /^"(\w+)-([1-9]\d*)-\w+"$/.exec(etag) ?? [];
  return cluster === clusterId && parseNatural(revision) ? BigInt(revision) : undefined;
}

/** Throws an RpcError if the request has a conditional header that is not among `supported`. */
export function allowConditions({ headers }: HttpRequest, ...supported: Condition[]): void {
  const name = CONDITIONS.find((name) => headers.has(name) && !supported.includes(name));
  if (name !== undefined) throw badRequest(`this request does not support the header ${name}`);
}

/**
 * Returns the ETags in the conditional header `name`, without any changes that a proxy made to them, or undefined if
 * the header is absent. Throws an RpcError if it is malformed.
 */
export function conditionOf({ headers }: HttpRequest, name: Condition): string[] | "*" | undefined {
  const value = headers.get(name);
  if (value === undefined || value === "*") return value;
  // An empty list is refused, because a write must not lose its condition to an unset variable in a script.
  const [first = "", ...others] = listOf(value);
  return [first, ...others].map((text) => {
    const etag = ETAG.exec(text)?.[1];
    if (etag === undefined) throw badRequest(`the header ${name} must be * or an ETag, with its quotes`);
    const fields = FIELDS.exec(etag)?.[1];
    return fields === undefined ? etag : `"${fields}"`;
  });
}
