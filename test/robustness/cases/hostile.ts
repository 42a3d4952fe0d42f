/**
 * Runs hostile, broken and stalled clients, one kind at a time, while a well-behaved client checks that its puts
 * continue. After each kind, the process must still run, stay within a memory limit, and hold nothing for closed
 * connections.
 */
import { until, within } from "../../harness/until.ts";
import { ATTACKS } from "../attacks.ts";
import { Bystander } from "../bystander_process.ts";
import { bytes, Client, encode, pathOf, prefixEnd, text } from "../../processes/client.ts";
import { Connection } from "../../processes/connection.ts";
import process from "node:process";
import { type Case, check, type Context, megabytes } from "../context.ts";
import type { Server } from "../server.ts";
import { fromBinary } from "@bufbuild/protobuf";
import { RPC_BUFFERED_BYTES_MAX } from "../../../src/transport/admission/pools.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch, WatchRequestSchema, WatchResponseSchema } from "../../../src/gen/etcdserverpb/watch_pb.ts";

/**
 * What the attacks together may add to the memory of the process: what may be buffered, as much again in garbage (buffers
 * grow by doubling), and sockets.
 */
const MEMORY_GROWTH_MAX = 2 * RPC_BUFFERED_BYTES_MAX + (256 << 20);
/** The most that may be buffered while only the well-behaved client is connected. */
const BUFFERED_IDLE_MAX = 64 << 10;

export const hostile: Case = {
  name: "hostile",
  about: "bombs, malformed requests, stalled and vanishing clients: the others go on, and all memory is released",
  isTimed: true,
  async run(context) {
    const server = context.server();
    await server.start();
    const bystander = await Bystander.start(context, server.port);
    const before = server.memory().now;
    let longestMs = 0;
    const attacks = [...ATTACKS, {
      name: "a hundred watchers that do not read, and one that does so late",
      run: (port: number) => stalledWatcher(context, port),
    }];
    for (const { name, run } of attacks) {
      try {
        await run(server.port, context.random);
        check(server.isRunning, "the process has ended");
        const lapMs = await bystander.longestMs();
        longestMs = Math.max(longestMs, lapMs);
        await settled(server);
        const { peak } = server.memory();
        check(peak - before < MEMORY_GROWTH_MAX, `memory went from ${megabytes(before)} to ${megabytes(peak)}`);
        if (process.env["KEELSON_VERBOSE"] === "1") {
          console.log(`     ${name.padEnd(60)} ${lapMs.toFixed(0).padStart(5)} ms ${megabytes(peak)}`);
        }
      } catch (error) {
        throw new Error(`${name}: ${(error as Error).message}`);
      }
    }
    const { now, peak } = server.memory();
    return `${attacks.length} attacks; the longest call beside them ${longestMs} ms; memory ` +
      `${megabytes(before)} before, ${megabytes(peak)} at most, ${megabytes(now)} after`;
  },
};

/** The memory held for closed connections is released, once the server has read what they had sent. */
async function settled(server: Server): Promise<void> {
  let held = 0;
  const isSettled = async () => (held = (await server.metrics())["keelson_buffered_bytes"]!) < BUFFERED_IDLE_MAX;
  await until(isSettled, () => `the release of ${held} bytes that are held for clients that are gone`);
}

const EVENTS = 100_000;
const EVENTS_PER_TXN = 100;
const CATCH_UP_MS_MAX = 60_000;
/** These watchers never read again. */
const OTHER_WATCHERS = 100;
const WATCH_REQUEST = encode(WatchRequestSchema, {
  requestUnion: { case: "createRequest", value: { key: bytes("watched/"), rangeEnd: prefixEnd("watched/") } },
});

/**
 * A watcher keeps its flow-control window closed during hundreds of thousands of events. Once it opens the window, it
 * must get every event in order.
 */
async function stalledWatcher(context: Context, port: number): Promise<void> {
  const watcher = await Connection.open(port, { streamWindow: 65_535, connectionWindow: 65_535 });
  context.onEnd(() => watcher.close());
  const stream = watcher.open(pathOf(Watch.method.watch));
  let count = 0;
  let last = 0n;
  let isCreated: () => void = () => {};
  let isComplete: () => void = () => {};
  const created = new Promise<void>((resolve) => isCreated = resolve);
  const complete = new Promise<void>((resolve) => isComplete = resolve);
  const faults: string[] = [];
  stream.onMessage = (message) => {
    const response = fromBinary(WatchResponseSchema, message);
    if (response.created) isCreated();
    for (const { kv } of response.events) {
      const wanted = `watched/${String(count % EVENTS_PER_TXN).padStart(3, "0")}`;
      if (text(kv!.key) !== wanted || kv!.modRevision < last) faults.push(`event ${count}`);
      last = kv!.modRevision;
      if (++count === EVENTS) isComplete();
    }
  };
  stream.sendMessage(WATCH_REQUEST);
  await created;
  const others: Connection[] = [];
  for (let i = 0; i < OTHER_WATCHERS; i++) {
    const other = await Connection.open(port, { streamWindow: 65_535, connectionWindow: 65_535 });
    others.push(other);
    other.open(pathOf(Watch.method.watch)).sendMessage(WATCH_REQUEST);
    // Half of them do not even read what their windows let through.
    if (i % 2 === 0) other.stopReading();
  }

  const writer = await Client.open(port);
  for (let i = 0; i < EVENTS / EVENTS_PER_TXN; i++) {
    const success = Array.from({ length: EVENTS_PER_TXN }, (_, key) => ({
      request: {
        case: "requestPut" as const,
        value: { key: bytes(`watched/${String(key).padStart(3, "0")}`), value: bytes(`event ${i} of many`) },
      },
    }));
    await writer.call(KV.method.txn, { success });
  }
  writer.close();
  check(count < EVENTS / 10, `${count} events came through a window that was shut`);
  watcher.grantConnection(1 << 30);
  stream.grant(1 << 30);
  await within(CATCH_UP_MS_MAX, Promise.race([complete, stream.done])).catch(() => {});
  check(count === EVENTS, `${count} of ${EVENTS} events came after all (${stream.status?.message ?? "still open"})`);
  check(faults.length === 0, `out of order: ${faults[0]}`);
  for (const each of [watcher, ...others]) each.close();
}
