/** History that is never compacted, in a small cgroup: the kernel must have no reason to kill the member. */
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { MEMORY_CGROUP, MemoryCgroup } from "../../bench/memory_cgroup.ts";
import { delay } from "../../harness/until.ts";
import { bytes, Client } from "../../processes/client.ts";
import { type Case, check, megabytes } from "../context.ts";

const LIMIT = 256 * 2 ** 20;
const KEYS_PER_TXN = 100;
const TXNS_MAX = 20_000;
const VALUE = new Uint8Array(600).fill(7);
const ALL = { key: bytes("/"), rangeEnd: bytes("0") };

export const memoryLimit: Case = {
  name: "memory_limit",
  about: "a member fills a cgroup of 256 MiB, refuses puts, restarts in it, and recovers by a delete and a compaction",
  needs: [MEMORY_CGROUP],
  async run(context) {
    const cgroup = new MemoryCgroup(LIMIT, `keelson-memory-limit-${context.settings.port}`);
    const server = context.server({ wrapper: cgroup.entering });
    context.onEnd(async () => {
      await server.stop("SIGKILL");
      cgroup[Symbol.dispose]();
    });
    await server.start();
    let client = await Client.open(server.port);
    context.onEnd(() => client.close());
    let count = 0;
    while (count < TXNS_MAX && await tryToWrite(client, count)) count++;
    const { keelson_quota_used_bytes: size } = await server.metrics();
    check(count < TXNS_MAX && size > LIMIT, `${count} transactions were accepted, with ${megabytes(size)}`);
    check(server.logLines().some((line) => line.includes("close to filling this member's memory")), "no warning");

    client.close();
    await server.stop("SIGKILL");
    await server.start();
    client = await Client.open(server.port);
    const { kvs } = await client.call(KV.method.range, { ...ALL, limit: 1000n });
    check(kvs.length === 1000 && kvs.every(({ value }) => Buffer.compare(value, VALUE) === 0), "values are wrong");
    const { header, deleted } = await client.call(KV.method.deleteRange, ALL);
    check(Number(deleted) === count * KEYS_PER_TXN, `${deleted} keys were left of ${count * KEYS_PER_TXN}`);
    await client.call(KV.method.compact, { revision: header!.revision, physical: true });
    for (let attempt = 0; !await tryToWrite(client, 0); attempt++) {
      check(attempt < 600, "puts are still refused");
      await delay(100);
    }
    check(!cgroup.hasKilled, "the kernel killed the member");
    return `refused puts at ${count * KEYS_PER_TXN} keys and ${megabytes(size)}`;
  },
};

/** False if the member has no memory for more keys. */
function tryToWrite(client: Client, number: number): Promise<boolean> {
  const success = Array.from({ length: KEYS_PER_TXN }, (_, i) => {
    const key = bytes(`/registry/leases/${String(number * KEYS_PER_TXN + i).padStart(40, "0")}`);
    return { request: { case: "requestPut" as const, value: { key, value: VALUE } } };
  });
  return client.call(KV.method.txn, { success }).then(() => true, (error: Error) => {
    if (!error.message.includes("filled this member's memory")) throw error;
    return false;
  });
}
