/**
 * Clients open more connections than the process may have files. Connections beyond the limit are closed. The others
 * keep working, even while the member cuts a WAL segment, which needs descriptors too.
 */
import { until } from "../../harness/until.ts";
import { bytes, Client } from "../../processes/client.ts";
import { Connection } from "../../processes/connection.ts";
import { type Case, check } from "../context.ts";
import { withDescriptors } from "../server.ts";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";

const DESCRIPTORS = 300;
const ATTEMPTS = 600;
const VALUE_SIZE = 1 << 20;
const SEGMENT_SIZE = 64_000_000;

export const connections: Case = {
  name: "connections",
  about: "more connections than file descriptors: those beyond the bound are closed, the log still gets its files",
  async run(context) {
    const server = context.server({ wrapper: withDescriptors(DESCRIPTORS) });
    await server.start();
    const client = await Client.open(server.port);
    const crowd: Connection[] = [];
    context.onEnd(() => crowd.forEach((each) => each.close()));
    for (let i = 0; i < ATTEMPTS; i++) {
      // The member may have closed the connection before this process sees that it was open.
      const connection = await Connection.open(server.port).catch(whenReset);
      if (connection !== undefined) crowd.push(connection);
    }
    const heldCount = () => crowd.filter((each) => !each.isClosed).length;
    await until(() => heldCount() < DESCRIPTORS, "the connections beyond the limit are closed");

    const value = new Uint8Array(VALUE_SIZE);
    for (let i = 0; i * VALUE_SIZE < SEGMENT_SIZE * 1.2; i++) {
      await client.call(KV.method.put, { key: bytes("large"), value });
    }
    const segments = readdirSync(join(server.dataDirectory, "member", "wal")).filter((name) => name.endsWith(".wal"));
    check(segments.length === 2, `${segments.length} segments`);
    check(server.logLines().some((line) => /too many connections/.test(line)), "the log does not say what happens");

    const held = heldCount();
    const files = readdirSync(`/proc/${server.pid}/fd`).length;
    check(held > 0, "no connection is held");
    for (const each of crowd) each.close();
    await server.ready();
    client.close();
    return `${ATTEMPTS} connections with ${DESCRIPTORS} descriptors: ${held} held, ${files} files open; puts went on ` +
      "through a new segment; the next client was served";
  },
};

function whenReset(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ECONNRESET") throw error;
}
