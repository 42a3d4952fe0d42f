import { expect, test } from "bun:test";
import { utf8Text } from "../../../src/base/bytes.ts";
import { Sampler } from "../../../src/observability/audit/sampler.ts";
import { AUDIT_BLOCKS_MAX, type AuditOutput, AuditTrail } from "../../../src/observability/audit/trail.ts";
import { RecordingLog } from "../../harness/recording_log.ts";
import { SimulatedClock } from "../../harness/simulated_clock.ts";

/** An output that accepts lines, stalls or fails. */
class TestOutput implements AuditOutput {
  state: "works" | "stuck" | "fails" = "works";
  text = "";
  appendCount = 0;
  isClosed = false;
  #waiting: (() => void)[] = [];

  async append(lines: Uint8Array): Promise<void> {
    this.appendCount++;
    if (this.state === "fails") throw new Error("no space left on device");
    if (this.state === "stuck") await new Promise<void>((resolve) => this.#waiting.push(resolve));
    this.text += utf8Text(lines);
  }

  appendNow(lines: Uint8Array): void {
    this.text += utf8Text(lines);
  }

  close(): Promise<void> {
    this.isClosed = true;
    return Promise.resolve();
  }

  work(): void {
    this.state = "works";
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** What was written, without the time. */
  get lines(): string[] {
    return this.text.split("\n").slice(0, -1).map((line) => {
      expect(line).toStartWith('{"ts":"2023-11-14T22:');
      return line.slice(line.indexOf(",") + 1, -1);
    });
  }
}

/** Waits until all pending lines have been written. */
async function settle(clock: SimulatedClock, output: TestOutput): Promise<void> {
  for (let before = -1; before < output.appendCount;) {
    before = output.appendCount;
    await clock.advance(2000);
  }
}

function start(isStrict = false) {
  const output = new TestOutput();
  const clock = new SimulatedClock();
  const log = new RecordingLog();
  return { output, clock, log, trail: new AuditTrail({ output, clock, log, isStrict }) };
}

/** This line is so long that a block has no space for a second one. */
const LONG = "x".repeat(21_000);

test("lines that come together are written together, in order", async () => {
  const { output, clock, trail } = start();
  for (let i = 0; i < 100; i++) trail.write(`${i}`);
  expect(output.text).toBe("");
  await clock.advance(100);
  expect(output.lines).toEqual(Array.from({ length: 100 }, (_, i) => `${i}`));
  expect(output.appendCount).toBe(1);
  expect(trail.writtenCount).toBe(100);
});

test("lines wait for a reader in bounded memory; the log says how many were lost, where they are missing", async () => {
  const { output, clock, trail } = start();
  output.state = "stuck";
  for (let i = 0; i < AUDIT_BLOCKS_MAX + 5; i++) trail.write(LONG);
  await clock.advance(100);
  expect(trail.lostCount).toBe(5);
  expect(trail.takesCalls).toBe(true);
  output.work();
  await settle(clock, output);
  trail.write("next");
  await clock.advance(100);
  expect(output.lines.length).toBe(AUDIT_BLOCKS_MAX + 2);
  expect(output.lines[AUDIT_BLOCKS_MAX]).toStartWith('"lost":5,"error":"lines were dropped');
  expect(output.lines[AUDIT_BLOCKS_MAX + 1]).toBe("next");
  expect(trail.writtenCount).toBe(AUDIT_BLOCKS_MAX + 2);
});

test("a full disk costs nothing until the memory is full, and is told of once", async () => {
  const { output, clock, log, trail } = start();
  output.state = "fails";
  trail.write("a");
  await clock.advance(5000);
  trail.write("b");
  await clock.advance(5000);
  expect(trail.isFailing).toBe(true);
  expect(log.with("cannot write the audit log")).toHaveLength(1);
  output.work();
  await clock.advance(2000);
  expect(output.lines).toEqual(["a", "b"]);
  expect([trail.isFailing, trail.lostCount]).toEqual([false, 0]);
  expect(log.with("written again")).toHaveLength(1);
});

test("where no line may be lost, no call may begin while none can be written", async () => {
  const { output, clock, trail } = start(true);
  expect(trail.takesCalls).toBe(true);
  output.state = "fails";
  trail.write("a");
  await clock.advance(100);
  expect(trail.takesCalls).toBe(false);
  // These lines come from calls that were already in progress.
  for (let i = 0; i < AUDIT_BLOCKS_MAX + 5; i++) trail.write(LONG);
  output.work();
  await settle(clock, output);
  expect(trail.takesCalls).toBe(true);
  expect([output.lines.length, trail.lostCount]).toEqual([AUDIT_BLOCKS_MAX + 6, 0]);
});

test("a reader that is slow makes calls wait outside, too", async () => {
  const { output, clock, trail } = start(true);
  output.state = "stuck";
  for (let i = 0; i < AUDIT_BLOCKS_MAX; i++) trail.write(LONG);
  await clock.advance(100);
  expect(trail.takesCalls).toBe(false);
  output.work();
  await clock.advance(100);
  expect(trail.takesCalls).toBe(true);
});

test("a stop writes what waits, and does not wait for an output that takes nothing", async () => {
  const good = start();
  good.trail.write("a");
  await good.clock.run(good.trail.stop(100));
  expect([good.output.lines, good.output.isClosed]).toEqual([["a"], true]);
  for (const state of ["stuck", "fails"] as const) {
    const { output, clock, log, trail } = start();
    output.state = state;
    trail.write("a");
    const stopped = trail.stop(100);
    await clock.advance(200);
    await stopped;
    expect(log.with("has not taken its last lines")).toHaveLength(1);
  }
});

test("a process that ends at once still writes what waits", () => {
  const { output, trail } = start();
  trail.write("a");
  trail.writeNow();
  expect(output.lines).toEqual(["a"]);
});

test("each kind of sampled line gets 20 a second, and the next one counts the rest", async () => {
  const { output, clock, trail } = start(true);
  for (let i = 0; i < 1000; i++) trail.write('"a":1', "request");
  trail.write('"b":1', "login");
  trail.write('"c":1');
  await clock.advance(1000);
  for (let i = 0; i < 2; i++) trail.write('"a":2', "request");
  await settle(clock, output);
  expect(output.lines.slice(19)).toEqual(['"a":1', '"b":1', '"c":1', '"a":2,"leftOut":980', '"a":2']);
});

test("a year of long sampled lines takes less than a third of the old files, and some are written to the end", () => {
  const retention = { sizeMax: 1 << 20, backupsMax: 2 };
  const sampler = new Sampler(retention);
  const line = "x".repeat(4000);
  const sizes = Array.from({ length: 365 * 24 }, (_, hour) => sampler.take(line, hour * 3_600_000)?.length ?? 0);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(retention.sizeMax * retention.backupsMax / 3);
  expect(sizes.slice(-7 * 24).some(Boolean)).toBe(true);
});
