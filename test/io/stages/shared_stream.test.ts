import { expect, test } from "bun:test";
import { concatBytes } from "../../../src/base/bytes.ts";
import { Bell, bellEnds, SharedStream, sharedStreamEnds } from "../../../src/io/stages/mod.ts";
import { wakerBy } from "../../harness/relay.ts";

const RING_SIZE = 64;

/** Two ends whose wake-ups wait until `settle` is called. */
function open() {
  const due: (() => void)[] = [];
  const waker = wakerBy((wake) => due.push(wake));
  const bells = bellEnds().map((end) => new Bell(end, waker));
  const [writer, reader] = sharedStreamEnds(RING_SIZE).map((end, i) => {
    const events: string[] = [];
    const chunks: Uint8Array[] = [];
    const stream = new SharedStream({
      end,
      bell: bells[i],
      remoteAddress: "peer",
      onDestroyed: () => events.push("destroyed"),
    });
    stream.listen({
      onData: (bytes) => chunks.push(bytes.slice()),
      onEnd: () => events.push("end"),
      onDrain: () => events.push("drain"),
      onClose: (error) => events.push(`close ${error?.message}`),
    });
    return { stream, events, received: () => concatBytes(chunks) };
  });
  const settle = async (): Promise<void> => {
    for (await Promise.resolve(); due.length > 0; await Promise.resolve()) due.shift()!();
  };
  return { writer, reader, settle };
}

const bytesOf = (size: number) => Uint8Array.from({ length: size }, (_, i) => i % 251);

test.each([1, RING_SIZE, RING_SIZE + 1, 1000])(
  "a write of %d bytes arrives whole, and before the end",
  async (size) => {
    const { writer, reader, settle } = open();
    writer.stream.write(bytesOf(7));
    await settle();
    expect(writer.stream.write(bytesOf(size))).toBe(size <= RING_SIZE);
    writer.stream.end();
    await settle();
    expect(reader.received()).toEqual(concatBytes([bytesOf(7), bytesOf(size)]));
    expect([writer.events, reader.events]).toEqual([size <= RING_SIZE ? [] : ["drain"], ["end"]]);
  },
);

test("a paused reader blocks the writer, which may reuse its buffer after keepCopy", async () => {
  const { writer, reader, settle } = open();
  const bytes = bytesOf(100);
  reader.stream.pause();
  expect(writer.stream.write(bytes)).toBe(false);
  expect(writer.stream.keepCopy()).toBe(100 - RING_SIZE);
  bytes.fill(0);
  await settle();
  expect([reader.received().length, writer.events]).toEqual([0, []]);
  reader.stream.resume();
  await settle();
  expect([reader.received(), writer.events]).toEqual([bytesOf(100), ["drain"]]);
});

test("an end that is told of the other's close first delivers what the ring holds", async () => {
  const { writer, reader, settle } = open();
  writer.stream.write(bytesOf(10));
  writer.stream.destroy();
  writer.stream.destroy();
  reader.stream.onOtherClosed(new Error("reset"));
  await settle();
  expect(reader.received()).toEqual(bytesOf(10));
  expect([writer.events, reader.events]).toEqual([["destroyed", "close undefined"], ["close reset"]]);
  expect([writer.stream.isClosed, reader.stream.isClosed]).toEqual([true, true]);
});
