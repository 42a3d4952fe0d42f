/** What message objects would cost the methods that are `encoded`: `npx bun test/bench/codecs.ts` prints medians of five. */
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { PutRequestSchema, PutResponseSchema, RangeResponseSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { LeaseKeepAliveResponseSchema, LeaseLeasesResponseSchema } from "../../src/gen/etcdserverpb/lease_pb.ts";
import { SnapshotResponseSchema } from "../../src/gen/etcdserverpb/maintenance_pb.ts";
import { WatchResponseSchema } from "../../src/gen/etcdserverpb/watch_pb.ts";
import { decodePutRequest } from "../../src/transport/wire/mod.ts";

const ROUND_MS = 300;
const ID = 2n ** 62n + 1n;
const header = { clusterId: ID, memberId: ID, revision: 100_000n, raftTerm: 2n };
const kv = {
  key: new Uint8Array(32),
  value: new Uint8Array(256),
  createRevision: 1000n,
  modRevision: 99_000n,
  version: 7n,
};
const put = toBinary(PutRequestSchema, create(PutRequestSchema, kv));
const event = toBinary(WatchResponseSchema, create(WatchResponseSchema, { header, events: [{ kv }] }));
const leases = Array.from({ length: 10_000 }, () => ({ ID }));
const blob = new Uint8Array(32 * 1024);

function convertRange(rowCount: number) {
  const stored = toBinary(RangeResponseSchema, create(RangeResponseSchema, { header, kvs: Array(rowCount).fill(kv) }));
  return () => toBinary(RangeResponseSchema, fromBinary(RangeResponseSchema, stored));
}

const OPERATIONS: Record<string, () => unknown> = {
  "decode a put with the generated codec": () => decodePutRequest(put),
  "decode a put": () => fromBinary(PutRequestSchema, put),
  "encode a put's response": () => toBinary(PutResponseSchema, create(PutResponseSchema, { header })),
  "encode a renewal's response": () =>
    toBinary(LeaseKeepAliveResponseSchema, create(LeaseKeepAliveResponseSchema, { header, ID, TTL: 30n })),
  "decode and encode a range of 1 key": convertRange(1),
  "decode and encode a range of 100 keys": convertRange(100),
  "decode and encode a watch event": () => toBinary(WatchResponseSchema, fromBinary(WatchResponseSchema, event)),
  "encode 32 KiB of a snapshot": () => toBinary(SnapshotResponseSchema, create(SnapshotResponseSchema, { blob })),
  "encode a list of 10,000 leases": () =>
    toBinary(LeaseLeasesResponseSchema, create(LeaseLeasesResponseSchema, { leases })),
};

/** It keeps the results, so that the compiler cannot drop their allocation. */
const batch = new Array(20);

function microsecondsOf(operation: () => unknown): number {
  const before = process.cpuUsage();
  const endMs = performance.now() + ROUND_MS;
  let count = 0;
  for (; performance.now() < endMs; count += batch.length) {
    for (let i = 0; i < batch.length; i++) batch[i] = operation();
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / count;
}

for (const [name, operation] of Object.entries(OPERATIONS)) {
  const rounds = Array.from({ length: 5 }, () => microsecondsOf(operation)).sort((a, b) => a - b);
  console.log(`${name}: ${rounds[2].toFixed(1)} µs`);
}
