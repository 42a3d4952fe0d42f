import { expect, test } from "bun:test";
import { WriteOrder } from "../../../src/client/failover/mod.ts";

test("writes are sent in the order of their calls, also after retries and a cancellation", async () => {
  const order = new WriteOrder();
  const turns = Array.from({ length: 5 }, () => order.enter());
  const sent: number[] = [];
  // A failed call passes its turn a second time.
  for (const index of [0, 1, 3, 3]) turns[index].pass();
  for (const index of [1, 0]) turns[index].reclaim();
  await Promise.all([4, 2, 1, 0].map(async (index) => {
    await turns[index].wait();
    sent.push(index);
    turns[index].pass();
  }));
  expect(sent).toEqual([0, 1, 2, 4]);
  expect(order.enter().wait()).toBeUndefined();
});
