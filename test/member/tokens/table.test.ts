import { beforeEach, expect, test } from "bun:test";
import { systemCrypto } from "../../../src/io/system/mod.ts";
import { TokenTable } from "../../../src/member/tokens/mod.ts";
import { decodePage, encodePage } from "../../../src/member/tokens/page.ts";
import { Keyspace } from "../../../src/state/keyspace/mod.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

const TTL_MS = 100_000;

let clock: SimulatedClock;
let keyspace: Keyspace;
let table: TokenTable;

beforeEach(() => {
  clock = new SimulatedClock();
  keyspace = new Keyspace({ electionTimeoutMs: 1000, revokeRetryMs: 1000, hashSeed: 0 });
  table = new TokenTable({ clock, crypto: systemCrypto, tokenTtlMs: TTL_MS }, keyspace);
});

function logIn(token: string, fields: object = {}): boolean {
  const stamp = { wallMs: clock.wallMs(), ttlMs: TTL_MS };
  table.addLogin({ token, username: "ann", ...stamp, isReplay: false, isWaitedFor: false, ...fields });
  return table.recognize(token);
}

test("a login of etcd is neither replayed nor shared, since its age is unknown", () => {
  expect(logIn("old.1", { wallMs: undefined, isReplay: true })).toBe(false);
  logIn("new.2", { wallMs: undefined });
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
  const changes = table.read(0);
  await clock.advance(50);
  table.merge(changes, clock.nowMs);
  table.publishRenewals(0);
  expect(table.endPosition).toBe(1);
});

test("a large table is copied in several reads, and the shorter TTL applies to the copy", async () => {
  for (let i = 0; i < 5000; i++) logIn(`a.${i}`);
  await clock.advance(4000);
  const copy = new TokenTable({ clock, crypto: systemCrypto, tokenTtlMs: 10_000 }, keyspace);
  for (let changes = table.read(0); changes.rows.length > 0; changes = table.read(changes.next)) {
    copy.merge(changes, clock.nowMs);
  }
  copy.dropExpired(clock.nowMs + 5999);
  expect(copy.count).toBe(5000);
  copy.dropExpired(clock.nowMs + 6000);
  expect(copy.count).toBe(0);
});

function logOut(key: string, index: number): void {
  keyspace.auth.logOut(index);
  table.addLogout(key, 1);
}

test("a row that was read before its logout is not taken, even when that logout is forgotten", () => {
  logIn("a.1");
  const before = table.read(0);
  logOut(table.keyOf("a.1")!, 10);
  table.merge(before, clock.nowMs);
  expect([table.count, table.use("a.1"), table.read(0).rows]).toEqual([0, undefined, []]);
  for (let i = 0; i < 16_384; i++) logOut(`other.${i}`, 11 + i);
  table.merge(before, clock.nowMs);
  expect(table.count).toBe(0);
});

test("the row of a hashed login is not taken from a release that ignores logouts", () => {
  table.merge({ rows: [["digest.1", "ann", TTL_MS, 1], ["digest", "ann", TTL_MS, 1]], ttlMs: TTL_MS }, clock.nowMs);
  expect(table.read(0).rows.map(([key]) => key)).toEqual(["digest"]);
});

test("a logout that a repair has replayed beside the table counts as skipped", () => {
  logIn("a.1");
  const repaired = new Keyspace({ electionTimeoutMs: 1000, revokeRetryMs: 1000, hashSeed: 0 });
  repaired.auth.logOut(10);
  keyspace.replaceBy(repaired);
  expect(table.use("a.1")).toBeUndefined();
});

test("at the limit, a token in use outlasts newer ones that are unused", async () => {
  logIn("used.1");
  const rows = Array.from({ length: 1_000_000 }, (_, i) => [`${i}`, "ann", TTL_MS, 1] as const);
  table.merge({ rows, ttlMs: TTL_MS }, clock.nowMs);
  await clock.advance(1);
  table.use("used.1");
  table.dropExpired(clock.nowMs);
  expect([table.count, table.use("used.1")]).toEqual([1_000_000, "ann"]);
});

test("a page from before a restore is refused, even with the same cluster ID", () => {
  const history = { clusterId: "c1", marks: { "a1": "01" }, ancestors: [] };
  const line = encodePage<never>(history, { ttlMs: TTL_MS, rows: [["digest", "ann", 5, 1]] });
  expect(decodePage(history, line, [])?.rows).toHaveLength(1);
  expect(decodePage({ ...history, marks: { "a1": "02" } }, line, [])).toBeUndefined();
});
