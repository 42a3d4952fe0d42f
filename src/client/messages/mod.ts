/**
 * etcd's messages and calls, as small tables: what a client needs of the protocol, without protobuf descriptors.
 *
 * Knows nothing of connections. `npm run generate` writes gen/ from proto/.
 *
 * Read in this order: schema, method, gen/.
 */

export * from "./gen/tables.ts";
export * from "./gen/methods.ts";
export { type Method } from "./method.ts";
// These types are exported because a project with tsc's `declaration` must be able to name a response's inferred type.
export { type Field, type Init, type MessageOf, type Schema } from "./schema.ts";
