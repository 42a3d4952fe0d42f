import { expect, spyOn, test } from "bun:test";
import { systemClock } from "../../../../src/io/system/clock/mod.ts";
import { BunStream, type Socket } from "../../../../src/io/system/net/bun_stream.ts";

/** A socket of which a write finds that the other side is gone, and which says nothing more while reading is paused. */
function lostSocket(takenSize: number) {
  const sizes = [takenSize, -1];
  const socket = {
    stream: undefined as BunStream | undefined,
    remoteAddress: "127.0.0.1",
    remotePort: 1,
    setKeepAlive() {},
    pause() {},
    resume() {},
    write: () => sizes.shift() ?? -1,
    end: () => socket.stream!.closed(undefined),
  };
  return socket;
}

test.each([
  ["a write", 10],
  ["the rest of one", 4],
])("a stream closes when %s finds the other side gone", async (_what, takenSize) => {
  const socket = lostSocket(takenSize);
  const stream = new BunStream(socket as unknown as Socket, { onStream() {}, onStreamClosed() {} });
  socket.stream = stream;
  let closes = 0;
  stream.listen({ onData() {}, onEnd() {}, onDrain() {}, onClose: () => closes++ });
  stream.pause();
  if (stream.write(new Uint8Array(10))) stream.write(new Uint8Array(10));
  else stream.drain();
  await Promise.resolve();
  expect(closes).toBe(1);
});

test("a TLS stream that is destroyed after its end is reset only if its last record cannot be sent in time", () => {
  const calls: string[] = [];
  let onTimeout = () => {};
  using _after = spyOn(systemClock, "after").mockImplementation((_ms, callback) => {
    onTimeout = callback;
    return { cancel() {} };
  });
  const socket = {
    ...lostSocket(0),
    shutdown() {},
    end: () => calls.push("end"),
    terminate: () => calls.push("reset"),
  };
  const security = { protocol: "", serverName: "", certificates: [] };
  const stream = new BunStream(socket as unknown as Socket, { onStream() {}, onStreamClosed() {} }, security);
  stream.listen({ onData: () => calls.push("data"), onEnd() {}, onDrain() {}, onClose() {} });
  stream.end();
  stream.destroy();
  stream.destroy();
  stream.receive(Uint8Array.of(1));
  expect(calls).toEqual(["end"]);
  onTimeout();
  expect(calls).toEqual(["end", "reset"]);
});
