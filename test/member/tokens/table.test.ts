import { beforeEach, expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { systemCrypto } from "../../../src/io/system/mod.ts";
import { stampLogin, TokenTable } from "../../../src/member/tokens/mod.ts";
import { decodePage, encodePage } from "../../../src/member/tokens/page.ts";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

const TTL_MS = 100_000;

let clock: SimulatedClock, keyspace: Keyspace, table: TokenTable;

beforeEach(() => {
  clock = new SimulatedClock();
  keyspace = new Keyspace({ electionTimeoutMs: 1000, revokeRetryMs: 1000, hashSeed: 0 });
  table = new TokenTable({ clock, crypto: systemCrypto, tokenTtlMs: TTL_MS }, keyspace);
});

function logIn(token: string, fields: object = {}): boolean {
  const request = stampLogin(EMPTY_BYTES, { wallMs: clock.wallMs(), ttlMs: TTL_MS });
  table.addLogin({ token, username: "ann", request, isReplay: false, isWaitedFor: false, ...fields });
  return table.recognize(token);
}

test("a login of etcd is neither replayed nor shared, since its age is unknown", () => {
  expect(logIn("old.1", { request: EMPTY_BYTES, isReplay: true })).toBe(false);
  logIn("new.2", { request: EMPTY_BYTES });
  expect(table.use("new.2")).toBe("ann");
  table.publishRenewals(0);
  expect(table.read(0).rows).toEqual([]);
});

test("a token in constant use is published ten times in a TTL", async () => {
  logIn("a.1");
  for (let second = 0; second < 100; second++) {
    await clock.advance(1000);
    table.use("a.1");
    table.publishRenewals(table.publishIntervalMs);
  }
  expect(table.endPosition).toBe(1 + 10);
  expect(table.read(0).rows).toHaveLength(1);
});

test("a peer's slightly later date of the same login is not published again", async () => {
  logIn("a.1");
  const { rows } = table.read(0);
  await clock.advance(50);
  table.merge(rows, TTL_MS, clock.nowMs);
  table.publishRenewals(0);
  expect(table.endPosition).toBe(1);
});

test("a large table is copied in several reads, and the shorter TTL applies to the copy", async () => {
  for (let i = 0; i < 5000; i++) logIn(`a.${i}`);
  await clock.advance(4000);
  const copy = new TokenTable({ clock, crypto: systemCrypto, tokenTtlMs: 10_000 }, keyspace);
  for (let changes = table.read(0); changes.rows.length > 0; changes = table.read(changes.next)) {
    copy.merge(changes.rows, TTL_MS, clock.nowMs);
  }
  copy.dropExpired(clock.nowMs + 5999);
  expect(copy.count).toBe(5000);
  copy.dropExpired(clock.nowMs + 6000);
  expect(copy.count).toBe(0);
});

test("a page from before a restore is refused, even with the same cluster ID", () => {
  const history = { clusterId: "c1", marks: { "a1": "01" }, ancestors: [] };
  const line = encodePage<never>(history, { ttlMs: TTL_MS, rows: [["digest", "ann", 5, 1]] });
  expect(decodePage(history, line, [])?.rows).toHaveLength(1);
  expect(decodePage({ ...history, marks: { "a1": "02" } }, line, [])).toBeUndefined();
});
