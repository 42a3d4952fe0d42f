/** The screens that are loaded on demand as one chunk, which compresses better than a chunk for each. */

export { Access } from "./access/mod.tsx";
export { Leases } from "./leases.tsx";
export { Metrics } from "./metrics.tsx";
export { Namespaces } from "./namespaces/mod.tsx";
export { Requests } from "./requests.tsx";
export { Space } from "./space.tsx";
