import { expect, test } from "bun:test";
import { Inspect, KV, Namespaces } from "../../src/client/messages/mod.ts";
import { deadlineMs } from "../../src/console/deadline.ts";

const key = Uint8Array.of(1);
const value = new Uint8Array(1_400_000);
/** The time in which `value` crosses a link of 1 Mbit/s. */
const TRANSFER_MS = 11_200;

test("a call without values has ten seconds", () => {
  expect(deadlineMs(Namespaces.list, {})).toBe(10_000);
  expect(deadlineMs(KV.range, { key, count_only: true })).toBe(10_000);
  expect(deadlineMs(KV.txn, { success: [{ request_put: { key } }] })).toBe(10_000);
});

test("a call that sends or reads a large value also has the time to transfer it over a slow link", () => {
  const deadlines = [
    deadlineMs(KV.txn, { success: [{ request_put: { key, value } }] }),
    deadlineMs(KV.txn, { success: [{ request_range: { key } }] }),
    deadlineMs(KV.range, { key }),
    deadlineMs(Inspect.history, { key }),
  ];
  for (const ms of deadlines) expect(ms).toBeGreaterThan(10_000 + TRANSFER_MS);
});
