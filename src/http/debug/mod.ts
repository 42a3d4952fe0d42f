/**
 * Pages for debugging the process: /debug/vars, and profiles that `go tool pprof` reads, as etcd serves them.
 *
 * It knows nothing of members: what /debug/vars shows is given to it.
 *
 * Read: pages, recording (what the runtime measures), profile (the format).
 */
export { type DebugOptions, debugResponse } from "./pages.ts";
