/** With the flags that Vitastor and LND prescribe, requests near those limits are served through a follower. */
import { Buffer } from "node:buffer";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { bytes, Client } from "../../processes/client.ts";
import { leaderNumberOf, placeThree } from "../cluster/cluster.ts";
import { type Case, check } from "../context.ts";

const OPERATIONS_MAX = 100_000;
const REQUEST_SIZE_MAX = 100 << 20;
/** Three members share the CPU, and the election timeout also sets that of a request. */
const FLAGS = [
  `--max-txn-ops=${OPERATIONS_MAX}`,
  `--max-request-bytes=${REQUEST_SIZE_MAX}`,
  "--election-timeout=10000",
];

export const raisedLimits: Case = {
  name: "raised_limits",
  about: "transactions of 100,000 operations and values of 100 MB are served on every protocol, and replicated",
  release: "needs 4 GB of memory",
  async run(context) {
    const cluster = placeThree(context, { flags: FLAGS });
    await cluster.start();
    const leader = await leaderNumberOf(cluster);
    const [follower, other] = cluster.members.filter((_, number) => number !== leader);
    const client = await Client.open(follower!.port);
    const reader = await Client.open(other!.port);
    context.onEnd(() => [client, reader].forEach((each) => each.close()));
    const post = async (path: string, request: object): Promise<void> => {
      const init = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(request) };
      const response = await fetch(`http://127.0.0.1:${follower!.port}${path}`, init);
      const text = await response.text();
      check(response.ok, `${path}: ${response.status} ${text.slice(0, 200)}`);
    };

    const keys = Array.from({ length: OPERATIONS_MAX }, (_, i) => bytes(`key/${i}`));
    const small = new Uint8Array(100);
    const puts = keys.map((key) => ({ request: { case: "requestPut" as const, value: { key, value: small } } }));
    await Promise.all([1, 2].map(() => client.call(KV.method.txn, { success: puts })));
    const gets = keys.map((key) => ({ request: { case: "requestRange" as const, value: { key } } }));
    const { responses } = await reader.call(KV.method.txn, { success: gets });
    const foundCount =
      responses.filter(({ response }) => response.case === "responseRange" && response.value.count === 1n).length;
    check(foundCount === OPERATIONS_MAX, `${foundCount} keys were found`);

    const names = keys.map((key) => Buffer.from(key).toString("base64"));
    const guarded = {
      compare: names.map((key) => ({ key, target: "MOD", result: "LESS", modRevision: "99" })),
      success: names.map((key) => ({ requestPut: { key, value: key } })),
    };
    for (const path of ["/v3/kv/txn", "/etcdserverpb.KV/Txn"]) await post(path, guarded);

    const key = bytes("large");
    const value = Buffer.alloc(REQUEST_SIZE_MAX - 1000, "v");
    await client.call(KV.method.put, { key, value });
    for (const path of ["/v3/kv/put", "/etcdserverpb.KV/Put"]) {
      await post(path, { key: btoa("large"), value: value.toString("base64") });
    }
    const { kvs: [found] } = await reader.call(KV.method.range, { key });
    check(found?.version === 3n && value.equals(found.value), "the large value differs on the other follower");
    return "all served";
  },
};
