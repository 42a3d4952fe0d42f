/** The head of a queue lies behind the tombstones of all its earlier items. */
import { expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { Store } from "../../../src/state/mvcc/mod.ts";
import { finish, open, put, remove } from "./support.ts";

const COUNT = 20_000;
const BUDGET = 500;
const numbered = (i: number) => utf8(`q/${String(i).padStart(6, "0")}`);

function queueWith(live: number[]): Store {
  const store = new Store();
  for (let i = 0; i < COUNT; i++) put(store, numbered(i), utf8(""));
  remove(store, utf8("q/"), utf8("q0"));
  for (const i of live) put(store, numbered(i), utf8(""));
  return store;
}

test.each([
  [[], 0, COUNT, []],
  [[0, 9000, COUNT - 1], 0, COUNT, [0, 9000, COUNT - 1]],
  [[100, 9000, 15_000], 101, 15_000, [9000]],
  [[100, 15_000], 101, 14_000, []],
])("with the live keys %j, the range from %d to %d skips the tombstones in one step", (live, from, to, found) => {
  const store = queueWith(live);
  const key = numbered(from);
  const rangeEnd = numbered(to);
  const job = open(store, { key, rangeEnd });
  expect(job.step(BUDGET)).toBe("done");
  expect(Array.from(job.rows, (_, at) => Number(utf8Text(job.key(at)).slice(2)))).toEqual(found);
  job.close();

  const write = store.beginWrite();
  const deletion = write.deleteRange(key, rangeEnd);
  expect([deletion.step(BUDGET), deletion.deleted]).toEqual([true, found.length]);
  write.commit();
  expect(finish(open(store, {})).count).toBe(live.length - found.length);
});
