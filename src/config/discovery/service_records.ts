/**
 * Service records (RFC 2782): `_etcd-client-ssl._tcp.DOMAIN` and `_etcd-client._tcp.DOMAIN` say where clients are
 * served, `_etcd-server...` where other members are.
 */

import { resolveSrv } from "node:dns/promises";
import { hostAndPort } from "../../base/addresses.ts";

export interface ServiceRecord {
  readonly name: string;
  readonly port: number;
  readonly priority: number;
  readonly weight: number;
}

/** Where a member is reached. */
export interface Location {
  readonly scheme: "https" | "http";
  readonly host: string;
  readonly port: number;
  /** The priority and the weight of the SRV record. */
  readonly priority: number;
  readonly weight: number;
}

export interface DiscoveryQuery {
  readonly service: "etcd-client" | "etcd-server";
  readonly domain: string;
  /** An optional suffix of the service name, which lets one domain have several clusters. */
  readonly suffix: string;
}

/** Looks up the SRV records of a name. Rejects with a system error that has a `code`. */
export type LookUp = (name: string) => Promise<readonly ServiceRecord[]>;

export function locationUrl({ scheme, host, port }: Location): string {
  return `${scheme}://${hostAndPort(host, port)}`;
}

/** Returns the locations in the SRV records, TLS ones first. Rejects if the lookups with and without TLS both fail. */
export async function discover(query: DiscoveryQuery, lookUp: LookUp = resolveSrv): Promise<readonly Location[]> {
  const schemes = ["https", "http"] as const;
  const responses = await Promise.allSettled(schemes.map((scheme) => lookUp(recordName(query, scheme))));
  const problems: string[] = [];
  const found = responses.flatMap((response, i) => {
    const scheme = schemes[i];
    if (response.status === "fulfilled") return inOrder(response.value).map((record) => locationOf(record, scheme));
    problems.push(`lookup ${recordName(query, scheme)}: ${reasonOf(response.reason)}`);
    return [];
  });
  if (problems.length === schemes.length) throw new Error(`dns lookup errors: ${problems.join(" and ")}`);
  return found;
}

function recordName({ service, domain, suffix }: DiscoveryQuery, scheme: Location["scheme"]): string {
  return `_${service}${scheme === "https" ? "-ssl" : ""}${suffix === "" ? "" : `-${suffix}`}._tcp.${domain}`;
}

/** Strips the final dot of the record's fully qualified name, since names in certificates have none. */
function locationOf({ name, port, priority, weight }: ServiceRecord, scheme: Location["scheme"]): Location {
  return { scheme, host: name.replace(/\.$/, ""), port, priority, weight };
}

/** Sorts records by priority, and shuffles those of equal priority according to their weights. */
function inOrder(records: readonly ServiceRecord[]): ServiceRecord[] {
  return records
    .map((record) => ({ record, draw: record.weight === 0 ? Infinity : -Math.log(1 - Math.random()) / record.weight }))
    .sort((a, b) => a.record.priority - b.record.priority || a.draw - b.draw || 0)
    .map(({ record }) => record);
}

function reasonOf(error: NodeJS.ErrnoException): string {
  return error.code === "ENOTFOUND" || error.code === "ENODATA" ? "no such host" : error.message;
}
