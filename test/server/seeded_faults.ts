/** A preload for a server. It throws an uncaught error in the way that the first word on standard input names. */

import process from "node:process";
import { setImmediate, setInterval, setTimeout } from "node:timers";
import { systemNetwork } from "../../src/io/system/mod.ts";

function fail(): never {
  throw new Error("seeded fault");
}

const FAULTS: Readonly<Record<string, () => void>> = {
  timer: () => void setTimeout(fail, 1),
  interval: () => void setInterval(fail, 1),
  immediate: () => void setImmediate(fail),
  microtask: () => queueMicrotask(fail),
  rejection: () => void Promise.resolve().then(fail),
  socket: () => void listenAndFail(),
};

async function listenAndFail(): Promise<void> {
  const server = await systemNetwork.listen({ host: "127.0.0.1", port: 0 }, {
    onStream: (stream) => stream.listen({ onData: fail, onEnd() {}, onDrain() {}, onClose() {} }),
    onStreamClosed() {},
  });
  const client = await systemNetwork.connect(
    { host: "127.0.0.1", port: Number(server.address.split(":")[1]) },
    1000,
  );
  client.write(new Uint8Array(1));
}

process.stdin.once("data", (word: Uint8Array) => FAULTS[String(word).trim()]());
