/**
 * etcd's messages and calls, as small tables: what a client needs of the protocol, without protobuf descriptors.
 *
 * Knows nothing of connections. `npm run generate` writes the tables from proto/.
 *
 * Read in this order: schema, tables, methods.
 */

export * from "./tables.ts";
export {
  Auth,
  Cluster,
  Inspect,
  KeelsonLease,
  KeelsonWatch,
  KV,
  Lease,
  Maintenance,
  type Method,
  Namespaces,
  Watch,
} from "./methods.ts";
export { type Init, type Schema } from "./schema.ts";
