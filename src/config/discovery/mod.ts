/**
 * Finds a cluster whose members are not listed: by the service records of a domain, for members and for clients, or by
 * a registry in another etcd, in which the members of a new cluster meet.
 *
 * Knows nothing of how a member starts: what it finds has the form of `--initial-cluster`.
 *
 * Read in this order: service_records, cluster_records, registry, registry_client.
 */

export { clusterFromRecords, type ClusterQuery } from "./cluster_records.ts";
export { joinRegistry } from "./registry.ts";
export { registryClient } from "./registry_client.ts";
export { discover, type Location, locationUrl, type LookUp, type ServiceRecord } from "./service_records.ts";
