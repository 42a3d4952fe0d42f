import { expect, test } from "bun:test";
import { Budget } from "../../../../src/transport/admission/mod.ts";
import { FrameReader } from "../../../../src/transport/rpc/http2/frame_reader.ts";

test.each([[0, 300_000], [100_000, 300_000], [1_000_000, 1_000_000]])(
  "deferred input counts only beyond the %d bytes that a burst has reserved",
  (borrowedSize, usedSize) => {
    const budget = new Budget();
    const share = budget.share("10.0.0.1:1");
    // Input that is only kept reaches neither a handler nor the scheduler.
    const reader = new FrameReader(undefined as never, share, undefined as never, () => {});
    share.addBorrowed(borrowedSize);
    reader.keep(new Uint8Array(300_000), 0);
    expect(budget.used).toBe(usedSize);
    reader.stop();
    expect(budget.used).toBe(borrowedSize);
  },
);
