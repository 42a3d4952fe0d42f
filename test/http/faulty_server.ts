/**
 * Client ports whose methods fail as the Authorization header says. Each line "core|front router|direct" of standard input
 * opens one. It prints a line of JSON with that port's URL, for each error that it logs, and whenever it would exit.
 */
import process from "node:process";
import { createInterface } from "node:readline";
import { AssertionError } from "../../src/base/assert.ts";
import { WireWriter } from "../../src/base/varint.ts";
import type { Clock } from "../../src/io/clock.ts";
import { silentLogger } from "../../src/io/log.ts";
import { endOnFault, systemClock } from "../../src/io/system/mod.ts";
import { CompactedError } from "../../src/state/mvcc/types.ts";
import type { Call, MessageBody, Method } from "../../src/transport/rpc/call/mod.ts";
import { startDoors } from "./support.ts";

function print(line: object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

function failOnPurpose(order: string): never {
  if (order.startsWith("compaction")) throw new CompactedError();
  throw order.startsWith("assertion") ? new AssertionError(order) : new TypeError(order);
}

/** A message of one large unknown field, whose last bytes cannot be read. */
function failingLate(order: string): MessageBody {
  const writer = new WireWriter();
  writer.bytesField(1000, new Uint8Array(1 << 20));
  const bytes = writer.finish();
  let position = 0;
  return {
    size: bytes.length,
    read(target) {
      const part = bytes.subarray(position, position += target.length);
      if (position >= bytes.length) failOnPurpose(order);
      target.set(part);
      return part.length;
    },
    rewind: () => position = 0,
    close() {},
  };
}

function fail(call: Call, send: (body: MessageBody) => void): void | Promise<void> {
  const order = call.metadata.get("authorization")!;
  if (order.includes("throws")) failOnPurpose(order);
  if (order.includes("rejects")) return Promise.resolve().then(() => failOnPurpose(order));
  send(
    order.includes("the end")
      ? failingLate(order)
      : { size: order.includes("large") ? 1 << 20 : 100, read: () => failOnPurpose(order), close() {} },
  );
}

const RANGE = "/etcdserverpb.KV/Range";
const METHODS: Method[] = [
  { kind: "unary", path: RANGE, handle: (call) => fail(call, (body) => call.replyBody(body)) },
  ...["/v3electionpb.Election/Observe", "/keelson.v1.Watch/Observe"].map((path): Method => ({
    kind: "server_streaming",
    path,
    handle: (call) => fail(call, (body) => call.sendBody(body)),
  })),
  {
    kind: "bidi_streaming",
    path: "/etcdserverpb.Watch/Watch",
    handle(call) {
      const begin = () => fail(call, (body) => call.sendBody(body));
      return call.metadata.get("authorization")!.includes("throws") ? call.onMessage(begin) : begin();
    },
  },
];

// One process serves all cases, since a start takes longer than all of them together.
const exit = process.exit.bind(process);
let lastFault = "";
process.exit = (code) => print({ exitCode: code, fault: lastFault }) as never;
endOnFault((fault) => lastFault = String(fault));

const options = {
  log: { ...silentLogger, error: (_: string, fields?: object) => print({ stack: Object(fields)["error-stacktrace"] }) },
  keys: { clusterId: "c1", valueSizeMax: 1000 },
};

// An exception that was meant to end the process leaves a server in any state, and the scheduler of its clock too. So each
// port has a clock of its own, which defers no more work once the next port is open.
let newestClock: Clock | undefined;
for await (const line of createInterface(process.stdin)) {
  const [thread, route] = line.split(" ");
  const clock: Clock = {
    ...systemClock,
    defer: (callback) => void (clock === newestClock && systemClock.defer(callback)),
  };
  newestClock = clock;
  const directPaths = new Set(route === "direct" ? [RANGE] : []);
  const ringSize = thread === "front" ? 4096 : undefined;
  print({ url: (await startDoors(METHODS, { ...options, clock, directPaths, ringSize })).url });
}
exit(0);
