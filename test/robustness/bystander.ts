/**
 * A well-behaved client in a process of its own, so that the load of a case is not measured instead of the server. It puts
 * and reads a key, again and again. `Bystander` starts it as `bun bystander.ts PORT`. After a line of input it completes the
 * calls in flight, which may be the slowest, and prints a `Lap` as JSON.
 */
import process from "node:process";
import { createInterface } from "node:readline";
import { KV } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { delay } from "../harness/until.ts";
import { bytes, Client, text } from "../processes/client.ts";
import type { Lap } from "./bystander_process.ts";

const PAUSE_MS = 5;
const KEY = bytes("bystander");

const client = await Client.open(Number(process.argv[2]));
let lap: Lap = { callsMs: [] };
let isAsked = false;
createInterface({ input: process.stdin }).on("line", () => isAsked = true).on("close", () => process.exit(0));

for (let i = 0;; i++) {
  try {
    await timed(() => client.call(KV.method.put, { key: KEY, value: bytes(String(i)) }));
    const { kvs } = await timed(() => client.call(KV.method.range, { key: KEY }));
    const found = kvs[0] === undefined ? "nothing" : text(kvs[0].value);
    if (found !== String(i)) lap.failure ??= `read ${found} after putting ${i}`;
  } catch (error) {
    lap.failure ??= String(error);
  }
  if (isAsked) {
    console.log(JSON.stringify(lap));
    [lap, isAsked] = [{ callsMs: [] }, false];
  }
  await delay(PAUSE_MS);
}

async function timed<T>(call: () => Promise<T>): Promise<T> {
  const beganMs = performance.now();
  const response = await call();
  lap.callsMs.push(performance.now() - beganMs);
  return response;
}
