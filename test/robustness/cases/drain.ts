/**
 * SIGTERM under load. Accepted calls get a response, the process ends by the signal, and the next start has every
 * write.
 */
import { until, within } from "../../harness/until.ts";
import { bytes, Client, encode, pathOf, text } from "../../processes/client.ts";
import { Connection, LOST, type Status } from "../../processes/connection.ts";
import { type Case, check } from "../context.ts";
import type { Server } from "../server.ts";
import { KV, PutRequestSchema } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Watch, WatchRequestSchema } from "../../../src/gen/etcdserverpb/watch_pb.ts";

const WRITERS = 8;
/** The number of concurrent calls on each connection. */
const PIPELINE = 20;
/** The number of puts before the signal. */
const PUT_COUNT = 1000;
const ROUNDS = 3;
/** The manual says 1.5 s. A server that waits for its open watch never ends. */
const DRAIN_MS_MAX = 15_000;
const UNAVAILABLE = 14;
/** A stopping server waits a little longer than this for its calls, and then ends them as UNAVAILABLE, applied or not. */
const GRACE_MS = 600;

export const drain: Case = {
  name: "drain",
  about: "SIGTERM and SIGINT under load: calls under way are answered, the exit is by signal, the restart clean",
  isTimed: true,
  async run(context) {
    const server = context.server();
    /** The last acknowledged value of each key, and later ones that outlasted the grace period on a busy machine. */
    const acknowledged = new Map<string, string[]>();
    let refused = 0;
    let longestMs = 0;
    let lateRounds = 0;
    await server.start();
    for (let round = 0; round < ROUNDS; round++) {
      const result = await drainUnderLoad(server, round, round % 2 === 0 ? "SIGTERM" : "SIGINT", acknowledged);
      refused += result.refused;
      if (result.isLate) lateRounds++;
      longestMs = Math.max(longestMs, result.tookMs);
      await server.start();
      check(!server.logLines().some((line) => /"repair/.test(line)), "the log had to be repaired after a clean end");
      await verify(server, acknowledged);
    }
    check(lateRounds < ROUNDS, `in every round, a put was still running ${GRACE_MS} ms after the signal`);
    return `${ROUNDS} ends under load, each within ${
      longestMs.toFixed(0)
    } ms; ${acknowledged.size} keys acknowledged ` +
      `and there, ${refused} calls refused`;
  },
};

async function drainUnderLoad(
  server: Server,
  round: number,
  signal: "SIGTERM" | "SIGINT",
  acknowledged: Map<string, string[]>,
): Promise<{ refused: number; tookMs: number; isLate: boolean }> {
  let putCount = 0;
  let refused = 0;
  let beganMs = Infinity;
  let isLate = false;
  const faults: string[] = [];
  const watcher = await Connection.open(server.port);
  const watch = watcher.open(pathOf(Watch.method.watch));
  watch.sendMessage(encode(WatchRequestSchema, {
    requestUnion: { case: "createRequest", value: { key: bytes("w"), rangeEnd: bytes("x") } },
  }));
  const connections = await Promise.all(Array.from({ length: WRITERS }, () => Connection.open(server.port)));
  const work = connections.map(async (connection, writer) => {
    const pipeline = Array.from({ length: PIPELINE }, async (_, lane) => {
      for (let i = 0; !connection.isClosed && connection.farewell === ""; i++) {
        const key = `w${writer}/${lane}/${i % 10}`;
        const value = `${round} ${i}`;
        const stream = connection.open(pathOf(KV.method.put));
        stream.sendMessage(encode(PutRequestSchema, { key: bytes(key), value: bytes(value) }), true);
        const { code, message } = await stream.done;
        if (code === 0) {
          putCount++;
          acknowledged.set(key, [value]);
        } else if (code === UNAVAILABLE && performance.now() - beganMs > GRACE_MS) {
          isLate = true;
          acknowledged.get(key)?.push(value);
        } else if (code === UNAVAILABLE || (code === LOST && stream.id > connection.lastServedId)) refused++;
        else faults.push(`a call under way ended with code ${code}: ${message}`);
      }
    });
    await Promise.all(pipeline);
  });
  await until(() => putCount >= PUT_COUNT || faults.length > 0, "the first puts");
  beganMs = performance.now();
  server.signal(signal);
  const end = await within(DRAIN_MS_MAX, server.end);
  const tookMs = performance.now() - beganMs;
  await Promise.all(work);
  const watched: Status = await watch.done;
  check(faults.length === 0, `${faults.length} calls in doubt: ${faults[0]}`);
  check(end.signal === signal, `ended with ${end.code ?? end.signal}, and not by ${signal}`);
  check(watched.code === UNAVAILABLE, `the watch ended with code ${watched.code}: ${watched.message}`);
  return { refused, tookMs, isLate };
}

async function verify(server: Server, acknowledged: ReadonlyMap<string, string[]>): Promise<void> {
  const client = await Client.open(server.port);
  const { kvs } = await client.call(KV.method.range, { key: bytes("w"), rangeEnd: bytes("x") });
  client.close();
  const found = new Map(kvs.map(({ key, value }) => [text(key), text(value)]));
  for (const [key, values] of acknowledged) {
    check(values.includes(found.get(key)!), `${key} was acknowledged as "${values[0]}" and is "${found.get(key)}"`);
  }
}
