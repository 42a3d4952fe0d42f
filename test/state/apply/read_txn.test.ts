import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { describe, expect, test } from "bun:test";
import type { Steps } from "../../../src/base/steps.ts";
import { type BodyPart, type Outcome, readTxn } from "../../../src/state/apply/mod.ts";
import { concatBytes, utf8, utf8Text } from "../../../src/base/bytes.ts";
import { Reservation } from "../../../src/transport/admission/reservation.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  RangeRequest_SortTarget,
  TxnRequestSchema,
  TxnResponseSchema,
} from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { decodeTxnRequest } from "../../../src/transport/wire/mod.ts";
import { World } from "./world.ts";

/** More keys than one step visits. */
const KEY_COUNT = 20_000;

function worldOfManyKeys(): World {
  const world = new World();
  for (let i = 0; i < KEY_COUNT; i++) world.put(`key/${String(i).padStart(6, "0")}`, "before");
  return world;
}

/** All keys must be at version 1; then all keys, and the last one by itself. */
function request() {
  const all = { key: utf8("key/"), rangeEnd: utf8("key0") };
  const range = (value: object) => ({ request: { case: "requestRange" as const, value } });
  return decodeTxnRequest(toBinary(
    TxnRequestSchema,
    create(TxnRequestSchema, {
      compare: [{ ...all, target: 0, result: 0, targetUnion: { case: "version", value: 1n } }],
      success: [range({ ...all, limit: 2n }), range({ key: utf8(`key/${String(KEY_COUNT - 1).padStart(6, "0")}`) })],
    }),
  ));
}

/** Runs the steps, and `between` after each; returns the outcome and how many steps there were. */
function run(steps: Steps<Outcome>, between: () => void): { outcome: Outcome; stepCount: number } {
  for (let stepCount = 1;; stepCount++) {
    const step = steps.next();
    if (step.done === true) return { outcome: step.value, stepCount };
    between();
  }
}

function decode(parts: readonly BodyPart[]) {
  return fromBinary(TxnResponseSchema, concatBytes(parts as Uint8Array[]));
}

describe("a transaction that only reads", () => {
  test("sees one revision, whatever is written between its steps", () => {
    const world = worldOfManyKeys();
    const { revision } = world.keyspace.store;
    const last = `key/${String(KEY_COUNT - 1).padStart(6, "0")}`;
    const answer = new Reservation(world.budget.share("client"));
    const { outcome, stepCount } = run(readTxn(world.keyspace, request(), answer), () => void world.put(last, "after"));
    expect(stepCount).toBeGreaterThan(2);
    expect(outcome.revision).toBe(revision);
    const { succeeded, responses } = decode(outcome.body);
    expect(succeeded).toBe(true);
    const ranges = responses.map(({ response }) => response.case === "responseRange" ? response.value : undefined);
    expect(ranges.map((range) => Number(range!.header!.revision))).toEqual([revision, revision]);
    expect(Number(ranges[0]!.count)).toBe(KEY_COUNT);
    expect(utf8Text(ranges[1]!.kvs[0].value)).toBe("before");
  });

  test("goes on in its state when a snapshot has replaced the keyspace's between its steps", () => {
    const world = worldOfManyKeys();
    const answer = new Reservation(world.budget.share("client"));
    let isReplaced = false;
    const { outcome } = run(readTxn(world.keyspace, request(), answer), () => {
      if (!isReplaced) world.keyspace.replaceBy(new World().keyspace);
      isReplaced = true;
    });
    expect(outcome.error).toBeUndefined();
    const { succeeded, responses } = decode(outcome.body);
    expect([succeeded, responses.length]).toEqual([true, 2]);
  });

  test("fails as compacted when a compaction passes its revision between its steps", () => {
    const world = worldOfManyKeys();
    const answer = new Reservation(world.budget.share("client"));
    const { outcome } = run(readTxn(world.keyspace, request(), answer), () => {
      world.put("other", "value");
      // Its deletions wait for the reader.
      world.keyspace.store.compact(world.keyspace.store.revision);
    });
    expect(outcome.error).toBe("compacted");
  });
});

test("operations that each stay below a step do not add up to one long step", () => {
  const world = new World();
  const value = "v".repeat(300_000);
  const all = { key: utf8("a"), rangeEnd: utf8("c") };
  for (const key of ["a", "b"]) world.put(key, value);
  const compare = { ...all, target: Compare_CompareTarget.VALUE, result: Compare_CompareResult.NOT_EQUAL };
  const sorted = { ...all, limit: 1n, keysOnly: true, sortTarget: RangeRequest_SortTarget.VALUE };
  const range = { request: { case: "requestRange", value: sorted } };
  for (const txn of [{ compare: Array(100).fill(compare) }, { success: Array(100).fill(range) }]) {
    const request = decodeTxnRequest(toBinary(TxnRequestSchema, create(TxnRequestSchema, txn)));
    const steps = readTxn(world.keyspace, request, new Reservation(world.budget.share("client")));
    expect(run(steps, () => {}).stepCount).toBeGreaterThan(40);
  }
});
