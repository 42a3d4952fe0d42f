import { expect, test } from "bun:test";
import { create, toBinary } from "@bufbuild/protobuf";
import { utf8 } from "../../../src/base/bytes.ts";
import { LONG_PROPOSALS_SIZE_MAX, ProposalChecks } from "../../../src/member/cluster/proposal_checks.ts";
import { TxnRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import type { Job } from "../../../src/base/steps.ts";
import { Membership } from "../../../src/cluster/membership/mod.ts";
import { EntryType, type Message, MessageType } from "../../../src/cluster/raft/mod.ts";
import { encodeRaftRequest, RaftOperation } from "../../../src/transport/wire/mod.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

function proposal(keys: readonly string[], value = new Uint8Array(1)): Message {
  const success = keys.map((key) => ({ request: { case: "requestPut" as const, value: { key: utf8(key), value } } }));
  const body = toBinary(TxnRequestSchema, create(TxnRequestSchema, { success }));
  const data = encodeRaftRequest(RaftOperation.TXN, body, { member: 1, sequence: 1 });
  const entry = { index: 0, term: 0, type: EntryType.NORMAL, data };
  return { type: MessageType.PROPOSAL, from: 2n, to: 1n, entries: [entry] } as unknown as Message;
}

test("a transaction of many operations that another member passes on is looked at in several turns", () => {
  const jobs: Job[] = [];
  const log = new RecordingLog();
  const parts = {
    clock: new SimulatedClock(),
    log,
    membership: new Membership(),
    runJob: (job: Job) => void jobs.push(job),
  };
  const checks = new ProposalChecks(parts);
  const taken: string[] = [];
  const keys = Array.from({ length: 2000 }, (_, i) => `key ${i}`);
  const check = (name: string, message: Message) => checks.check(message, () => void taken.push(name));

  check("short", proposal(["a"]));
  check("short, twice the same key", proposal(["a", "a"]));
  check("long", proposal(keys));
  check("long, twice the same key", proposal([...keys, "key 7"]));
  expect([taken, jobs.length]).toEqual([["short"], 1]);

  // A proposal of any size is accepted. Later ones are dropped until the earlier checks have finished.
  check("large", proposal(keys, new Uint8Array(Math.ceil(LONG_PROPOSALS_SIZE_MAX / keys.length))));
  check("too much", proposal(keys));
  for (const job of jobs) {
    let stepCount = 1;
    while (job.step() !== "done") stepCount++;
    expect(stepCount).toBeGreaterThan(8);
  }
  expect(taken).toEqual(["short", "long", "large"]);
  expect(log.with("rejected an invalid proposal").length).toBe(1);
});

test("a later write waits behind its sender's long transaction, and those of other members do not", () => {
  const jobs: Job[] = [];
  const taken: string[] = [];
  const runJob = (job: Job) => void jobs.push(job);
  const checks = new ProposalChecks({
    clock: new SimulatedClock(),
    log: new RecordingLog(),
    membership: new Membership(),
    runJob,
  });
  const check = (name: string, message: Message) => checks.check(message, () => void taken.push(name));
  check("long", proposal(Array.from({ length: 2000 }, (_, i) => `key ${i}`)));
  check("later", proposal(["a"]));
  check("other", { ...proposal(["a"]), from: 3n });
  while (jobs[0].step() !== "done");
  check("last", proposal(["a"]));
  expect([taken, jobs.length]).toEqual([["other", "long", "later", "last"], 1]);
});

test("an invalid entry does not take the others of its message with it", () => {
  const parts = { clock: new SimulatedClock(), log: new RecordingLog(), membership: new Membership(), runJob() {} };
  const entries = [["a"], ["b", "b"], ["c"]].map((keys) => proposal(keys).entries[0]);
  const taken: Message[] = [];
  new ProposalChecks(parts).check({ ...proposal([]), entries }, (message) => void taken.push(message));
  expect(taken.map((message) => message.entries)).toEqual([[entries[0], entries[2]]]);
});
