/**
 * Service records (RFC 2782): `_etcd-client-ssl._tcp.DOMAIN` and `_etcd-client._tcp.DOMAIN` say where clients are served,
 * `_etcd-server...` where other members are.
 */

import { resolveSrv } from "node:dns/promises";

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
  /** As in the record. */
  readonly priority: number;
  readonly weight: number;
}

export interface DiscoveryQuery {
  readonly service: "etcd-client" | "etcd-server";
  readonly domain: string;
  /** Behind the service's name, so that one domain may have several clusters; empty: none. */
  readonly suffix: string;
}

/** Rejects with a system error's `code`. */
export type LookUp = (name: string) => Promise<readonly ServiceRecord[]>;

export function locationUrl({ scheme, host, port }: Location): string {
  return `${scheme}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** Those with TLS first. Rejects with an Error that names both requests if neither has a response. */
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

/** Records hold complete names, which end with a dot. Certificates do not. */
function locationOf({ name, port, priority, weight }: ServiceRecord, scheme: Location["scheme"]): Location {
  return { scheme, host: name.replace(/\.$/, ""), port, priority, weight };
}

/** By priority; among equals by lot, so that each comes first as often as its weight says. */
function inOrder(records: readonly ServiceRecord[]): ServiceRecord[] {
  return records
    .map((record) => ({ record, draw: record.weight === 0 ? Infinity : -Math.log(1 - Math.random()) / record.weight }))
    .sort((a, b) => a.record.priority - b.record.priority || a.draw - b.draw || 0)
    .map(({ record }) => record);
}

function reasonOf(error: NodeJS.ErrnoException): string {
  return error.code === "ENOTFOUND" || error.code === "ENODATA" ? "no such host" : error.message;
}
