import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { InternalRaftRequestSchema } from "../../../src/gen/etcdserverpb/raft_internal_pb.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";
import { ReplayedState } from "../../../src/member/common/replayed_state.ts";
import { Membership } from "../../../src/cluster/membership/mod.ts";
import type { CompactionJob } from "../../../src/state/mvcc/mod.ts";
import { EntryType } from "../../../src/cluster/raft/mod.ts";
import { put } from "../../state/mvcc/support.ts";

test("a replay leaves the database's compaction and the WAL's first for later, but not a second", () => {
  const keyspace = new Keyspace({
    electionTimeoutMs: 1000,
    revokeRetryMs: Infinity,
    hashSeed: 0,
    quotaBackendBytes: -1,
  });
  const { store } = keyspace;
  for (let i = 0; i < 10; i++) put(store, utf8("key"), utf8("value"));
  const parts = { keyspace, membership: new Membership({}), log: silentLogger, nowMs: () => 0 };
  const state = new ReplayedState(parts, store.compact(3) as CompactionJob);
  const apply = (index: number, request: MessageInitShape<typeof InternalRaftRequestSchema>): number => {
    const data = toBinary(InternalRaftRequestSchema, create(InternalRaftRequestSchema, request));
    state.apply({ term: 1, index, type: EntryType.NORMAL, data });
    return store.sizes().rowCount;
  };
  expect(apply(1, { header: { ID: 1n }, compaction: { revision: 5n } })).toBe(10);
  expect(apply(2, { header: { ID: 2n }, compaction: { revision: 8n } })).toBe(7);
  state.finishCompaction();
  expect(store.sizes().rowCount).toBe(4);
});
