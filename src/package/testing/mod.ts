/**
 * `keelson/testing`: real members for a program's tests, in Node.js, Bun and Deno.
 *
 *     await using server = await startServer();
 *     const etcd = connect(server.url);
 *
 * Invariants
 * 1. No process and no file outlives the process that started it, however that one ends.
 * 2. A running member does not keep that process alive.
 *
 * Read in this order: types, credentials, test_server.
 */

import { startTestServer } from "./test_server.ts";
import type { ServerOptions, TestMember, TestServer } from "./types.ts";

/** Starts members on free loopback ports, without fsync. Rejects with an Error that says why one did not start. */
export function startServer(options: ServerOptions = {}): Promise<TestServer> {
  return startTestServer(options);
}

export type { ServerOptions, TestMember, TestServer };
