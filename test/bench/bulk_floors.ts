/**
 * `npx bun test/bench/bulk_floors.ts`: the CPU time that the operations of the row `bulk` need for their bytes alone, at this
 * machine's rates. It leaves out all work per key, such as decoding and the index.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { closeSync, fdatasyncSync, mkdirSync, openSync, readSync, rmSync, writeSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import process from "node:process";
import { updateCrc32c } from "../../src/base/crc32c.ts";
import { installCrc32cLibrary } from "../../src/io/system/crc32c.ts";

/** Each rate is measured with the bytes of all live values: 100,000 of 2 KB. */
const KEYS = 100_000;
const VALUE_SIZE = 2000;
const SIZE = KEYS * VALUE_SIZE;
const block = new Uint8Array(500_000).fill(1);
const BLOCKS = SIZE / block.length;

async function cpuMs(count: number, work: (index: number) => unknown): Promise<number> {
  const before = process.cpuUsage();
  for (let i = 0; i < count; i++) {
    const result = work(i);
    if (result instanceof Promise) await result;
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

/** Sends to another process over loopback. Receiving is taken to cost the same. */
async function socketMs(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  spawn("bash", ["-c", `cat </dev/tcp/127.0.0.1/${(server.address() as AddressInfo).port}`], { stdio: "ignore" });
  const [socket] = await once(server, "connection");
  const ms = await cpuMs(BLOCKS, () => socket.write(block) || once(socket, "drain"));
  socket.end();
  server.close();
  return ms;
}

await installCrc32cLibrary();
mkdirSync(".cache", { recursive: true });
const file = openSync(".cache/floors", "w+");
const memory = new Uint8Array(SIZE);
const sha256 = createHash("sha256");
rmSync(".cache/floors");
const rates = {
  write: await cpuMs(BLOCKS, () => writeSync(file, block)) + await cpuMs(1, () => fdatasyncSync(file)),
  read: await cpuMs(BLOCKS, (i) => readSync(file, block, 0, block.length, i * block.length)),
  readEach: await cpuMs(KEYS, (i) => readSync(file, block, 0, VALUE_SIZE, i * 7919 % KEYS * VALUE_SIZE)),
  store: await cpuMs(BLOCKS, (i) => memory.set(block, i * block.length)),
  copy: await cpuMs(BLOCKS, (i) => block.set(memory.subarray(i * block.length, (i + 1) * block.length))),
  crc: await cpuMs(BLOCKS, () => updateCrc32c(0, block)),
  sha: await cpuMs(BLOCKS, () => sha256.update(block)),
  socket: await socketMs(),
};
closeSync(file);

const { write, read, readEach, store, copy, crc, sha, socket } = rates;
/** A put is received, kept in new memory, and written with a checksum to the WAL and to the database. */
const put = socket + store + 2 * (copy + crc + write);
const inOrder = read + crc + socket;
const scattered = readEach + crc + socket;
const floors = {
  "load, 100 keys a txn": 2 * put,
  "200 puts of 1 MB": put,
  "list before restart": copy + socket,
  "lists after a restart": scattered,
  "20,000 random gets": scattered / 5,
  "400 gets of 1 MB": 2 * (copy + socket),
  "watch the history": 2 * inOrder,
  "watch with prev_kv": inOrder + scattered,
  "HashKV": 2 * (read + crc),
  "snapshot": 2 * (inOrder + sha),
  "defragment": read + 2 * crc + copy + write,
};
for (const [name, ms] of Object.entries({ ...rates, ...floors })) console.log(`${name}: ${ms.toFixed(0)} ms`);
