import { expect, test } from "bun:test";
import { systemCrypto } from "../../../src/io/system/mod.ts";
import { TokenTable } from "../../../src/member/tokens/mod.ts";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

const TTL_MS = 100_000;

test("a reader that has skipped an expired token gets it once a peer shows that it is still valid", async () => {
  const clock = new SimulatedClock();
  const keyspace = new Keyspace({ electionTimeoutMs: 1000, revokeRetryMs: 1000, hashSeed: 0 });
  const table = new TokenTable({ clock, crypto: systemCrypto, tokenTtlMs: TTL_MS }, keyspace);
  const { revision } = keyspace.auth;
  table.merge({ rows: [["digest", "ann", 1000, revision]], ttlMs: TTL_MS }, clock.nowMs);
  await clock.advance(1000);
  const { rows, next } = table.read(0);
  expect(rows).toEqual([]);
  table.merge({ rows: [["digest", "ann", 500, revision]], ttlMs: TTL_MS }, clock.nowMs);
  expect(table.read(next).rows).toEqual([["digest", "ann", 500, revision]]);
});
