import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { executeOrThrow } from "../../processes/execute.ts";
import { type Case, expectEqual } from "../context.ts";
import { goProgram, programPath } from "../tools.ts";

/** This exceeds the size from which a database file is sealed. */
const FIRST_SIZE = 70 * 2 ** 20;
const LATER_SIZE = 2 * 2 ** 20;
/** These sizes produce leaves with several rows, leaves of one page, and leaves of many pages. */
const VALUE_SIZES = [100, 3000, 9000, 200_000];
const KEY_COUNT = 300;

export const largeSwap: Case = {
  name: "large_swap",
  about: "a large database of etcd's is appended to without a rewrite, and etcd takes it back",
  needs: [goProgram("bbolt")],
  async run(context) {
    const { directory } = context;
    const dataDirectory = join(directory, "data");
    const database = join(dataDirectory, "member", "snap", "db");
    const ports = { clientPort: context.takePort(), peerPort: context.takePort() };
    let before: { revision: string; hash: string } | undefined;
    for (const [turn, kind] of (["etcd", "subject", "etcd", "subject", "etcd"] as const).entries()) {
      const inode = turn === 0 ? 0 : statSync(database).ino;
      const server = await context.startServer(kind, { dataDirectory, ...ports, advertisedPort: ports.clientPort });
      const call = (path: string, body: object) => post(ports.clientPort, path, body);
      if (before !== undefined) {
        const { hash } = await call("maintenance/hashkv", { revision: before.revision });
        expectEqual(`turn ${turn}: ${kind} has another hash`, before.hash, String(hash));
      }
      let revision = "";
      for (let size = 0, i = 0; size < (turn === 0 ? FIRST_SIZE : LATER_SIZE); i++) {
        const value = Buffer.alloc(VALUE_SIZES[i % VALUE_SIZES.length]!, i + turn);
        const key = btoa(`key${i % KEY_COUNT}`);
        ({ revision } = (await call("kv/put", { key, value: value.toString("base64") })).header);
        size += value.length;
      }
      // etcd deletes below branches that both have written, and leaves free pages.
      if (kind === "etcd") await call("kv/compaction", { revision: KEY_COUNT + 100 * turn + 100, physical: true });
      before = { revision, hash: String((await call("maintenance/hashkv", { revision })).hash) };
      await server.stop("SIGTERM");
      if (kind === "etcd") continue;
      if (statSync(database).ino !== inode) {
        throw new Error(`turn ${turn}: the file was rewritten\n${server.logTail()}`);
      }
      await executeOrThrow(programPath("bbolt"), ["check", database]);
      const header = readFileSync(database).toString("latin1", 80, 88);
      expectEqual("the file has no checksums", "keelson1", header);
    }
    return `${Math.round(statSync(database).size / 2 ** 20)} MiB changed hands four times`;
  },
};

async function post(
  port: number,
  path: string,
  body: object,
): Promise<{ header: { revision: string }; hash?: number }> {
  const response = await fetch(`http://127.0.0.1:${port}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
  return await response.json();
}
