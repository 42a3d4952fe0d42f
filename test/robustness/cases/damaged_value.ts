/** A bit flips in a live value that a running member holds only on its disk. */
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { until, within } from "../../harness/until.ts";
import { bytes, Client, text } from "../../processes/client.ts";
import { leaderNumberOf, placeThree, withClient } from "../cluster/cluster.ts";
import { type Case, check, type Context } from "../context.ts";
import type { Server } from "../server.ts";
import { Tool } from "../tool.ts";

const VALUE_SIZE = 512 * 1024;
/** A database of this many values has an index file, so that a start reads none of them. */
const INDEXED_KEY_COUNT = 140;
const CLUSTER_KEY_COUNT = 8;
const DAMAGED = 2;
const TINY_CACHE = "--value-cache-bytes=1";
const END_MS_MAX = 60_000;

export const damagedValue: Case = {
  name: "damaged_value",
  about:
    "a bit flips in a value on disk: a member of three repairs itself; a single one stops, and its other keys are saved",
  async run(context) {
    await underThree(context);
    await underOne(context);
    return "never served; repaired from a peer; the single member's advice kept every other key";
  },
};

async function underThree(context: Context): Promise<void> {
  const cluster = placeThree(context, {
    flags: [TINY_CACHE, "--scrub-interval=200ms"],
  });
  await cluster.start();
  const bad = cluster.members[await leaderNumberOf(cluster)]!;
  await fill(bad, CLUSTER_KEY_COUNT);
  flipBit(bad);
  await until(async () => {
    const metrics = await bad.metrics();
    return metrics.keelson_data_rebuilds_total === 1 && metrics.keelson_data_damaged === 0;
  }, "the member repairs itself");
  check(bad.logLines().some((line) => line.includes("is damaged") && line.includes(keyOf(DAMAGED))), "no key is named");
  await bad.ready();
  for (let i = 0; i < CLUSTER_KEY_COUNT; i++) check(await get(bad, i) === valueOf(i), `${keyOf(i)} is wrong`);
  await cluster.stop();
  new Tool(context, ["snapshot", "status", databaseOf(bad)]).succeeds();
}

async function underOne(context: Context): Promise<void> {
  const server = context.server({ name: "single", flags: [TINY_CACHE, "--scrub-interval=0"] });
  await server.start();
  await fill(server, INDEXED_KEY_COUNT);
  await withClient(server, (client) => client.call(KV.method.put, { key: bytes("last"), value: bytes("write") }));
  flipBit(server);
  check(await get(server, DAMAGED).then(() => false, () => true), "the damaged value was served");
  for (const attempt of ["the member", "its restart"]) {
    if (attempt === "its restart") server.spawn();
    const { code } = await within(END_MS_MAX, server.end);
    const hasAdvice = server.logLines().some((line) =>
      line.includes(keyOf(DAMAGED)) && line.includes("--drop-damaged")
    );
    check(code === 1 && hasAdvice, `${attempt} ended with ${code}: ${server.lastLogLine()}`);
  }

  const doctor = new Tool(context, [
    "doctor",
    "--endpoints",
    `127.0.0.1:${server.port}`,
    "--data-dir",
    server.dataDirectory,
  ]);
  check(doctor.output.includes("has damaged values"), `doctor does not name the damage: ${doctor.output}`);

  const restored = context.server({ name: "restored" });
  const restore = [
    "snapshot",
    "restore",
    databaseOf(server),
    "--skip-hash-check",
    "--data-dir",
    restored.dataDirectory,
  ];
  check(new Tool(context, restore).code === 1, "a plain restore copied the damaged value");
  const { errors } = new Tool(context, [...restore, "--drop-damaged"]).succeeds();
  check(errors.includes(keyOf(DAMAGED)), `the deleted key is not named: ${errors}`);
  await restored.start();
  for (let i = 0; i < INDEXED_KEY_COUNT; i++) {
    check(
      await get(restored, i) === (i === DAMAGED ? undefined : valueOf(i)),
      `${keyOf(i)} is wrong after the restore`,
    );
  }
  const { count } = await withClient(restored, (client) => client.call(KV.method.range, { key: bytes("last") }));
  check(count === 1n, "the last write is missing");
}

function keyOf(index: number): string {
  return `/key/${index}/`;
}

function valueOf(index: number): string {
  return `value ${index};`.padEnd(VALUE_SIZE, "x");
}

function databaseOf({ dataDirectory }: Server): string {
  return join(dataDirectory, "member", "snap", "db");
}

/** Returns once the values have left the member's memory. */
async function fill(server: Server, count: number): Promise<void> {
  const client = await Client.open(server.port);
  for (let i = 0; i < count; i++) await client.call(KV.method.put, { key: bytes(keyOf(i)), value: bytes(valueOf(i)) });
  await client.call(Maintenance.method.defragment, {});
  client.close();
  await until(async () => {
    const metrics = await server.metrics();
    // Values that wait for their location in the file are in memory, but not counted as cached.
    return metrics.keelson_value_uncheckpointed_bytes === 0 && metrics.keelson_value_cache_bytes === 0;
  }, "the values are evicted");
}

async function get(server: Server, index: number): Promise<string | undefined> {
  const { kvs } = await withClient(server, (client) => client.call(KV.method.range, { key: bytes(keyOf(index)) }));
  return kvs[0] && text(kvs[0].value);
}

function flipBit(server: Server): void {
  const start = readFileSync(databaseOf(server)).indexOf(`value ${DAMAGED};`);
  check(start > 0, "the value is not in the database file");
  const file = openSync(databaseOf(server), "r+");
  writeSync(file, "y", start + VALUE_SIZE / 2);
  closeSync(file);
}
