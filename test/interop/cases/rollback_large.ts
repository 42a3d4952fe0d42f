import { match, strictEqual } from "node:assert";
import { randomBytes } from "node:crypto";
import process from "node:process";
import { utf8 } from "../../../src/base/bytes.ts";
import { connect } from "../../../src/client/grpc/mod.ts";
import { KV } from "../../../src/client/messages/mod.ts";
import { type Client, prefixRange } from "../../../src/client/mod.ts";
import type { Case } from "../context.ts";

/** Megabytes in the cluster, of which a twentieth is rolled back. */
const CLUSTER_MB = Number(process.env["KEELSON_ROLLBACK_MB"] ?? 2000);
/** The other tenants' values are larger, which loads faster. */
const VALUE_SIZE = 1000;
const OTHER_VALUE_SIZE = 10_000;
const KEYS_PER_TXN = 100;
const LOADERS = 8;

export const rollbackLarge: Case = {
  name: "rollback_large",
  about: "how long a rollback of 100 MB of a 2 GB cluster takes (KEELSON_ROLLBACK_MB: another size)",
  release: "needs 2 GB of data",
  isTimed: true,
  async run(context) {
    const server = await context.start("subject", ["--quota-backend-bytes", `${8 * 1024 ** 3}`]);
    using etcd = connect(server.endpoint);
    const size = CLUSTER_MB * 1e6 / 20;
    await load(etcd, "/others/", 19 * size, OTHER_VALUE_SIZE);
    const keyCount = await load(etcd, "/acme/", size, VALUE_SIZE);
    const revision = await etcd.put("marker", "");
    await etcd.deleteAll("/acme/");

    const args = ["rollback", "--prefix", "/acme/", "--to-revision", `${revision}`, "--endpoints", server.endpoint];
    const beganMs = performance.now();
    await context.keelson([...args, "--yes", "--plan-file", `${context.directory}/plan`]);
    const ms = Math.round(performance.now() - beganMs);
    const { count } = await etcd.call(KV.range, { ...prefixRange(utf8("/acme/")), count_only: true });
    strictEqual(Number(count), keyCount);
    match((await context.keelson([...args])).stdout, /Nothing to change/);
    return `${size / 1e6} MB (${keyCount} keys) of ${CLUSTER_MB} MB in ${ms} ms`;
  },
};

/** Returns the number of keys. */
async function load(etcd: Client, prefix: string, size: number, valueSize: number): Promise<number> {
  const txnCount = Math.ceil(size / valueSize / KEYS_PER_TXN);
  let next = 0;
  await Promise.all(Array.from({ length: LOADERS }, async () => {
    while (next < txnCount) {
      const first = next++ * KEYS_PER_TXN;
      const values = randomBytes(valueSize + KEYS_PER_TXN);
      const success = Array.from({ length: KEYS_PER_TXN }, (_, i) => ({
        request_put: {
          key: utf8(`${prefix}${String(first + i).padStart(9, "0")}`),
          value: values.subarray(i, i + valueSize),
        },
      }));
      await etcd.call(KV.txn, { success });
    }
  }));
  return txnCount * KEYS_PER_TXN;
}
