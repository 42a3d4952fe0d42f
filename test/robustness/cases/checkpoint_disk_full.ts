/**
 * A file system that another program fills up, while the WAL has its segment allocated. The member says so and refuses puts,
 * serves everything else, and continues by itself once there is space, or once enough is deleted and compacted.
 */
import { join } from "node:path";
import { delay, until, within } from "../../harness/until.ts";
import { bytes, CallError, Client, pathOf, prefixEnd, text } from "../../processes/client.ts";
import { type Case, check } from "../context.ts";
import type { Server } from "../server.ts";
import { requireNamespaces, SmallDisk } from "../small_disk.ts";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { PREALLOCATION_MARK_NAME } from "../../../src/storage/wal/mod.ts";

/** Two WAL segments are allocated from the start. The rest is for the database. */
const DISK_SIZE = 170 << 20;
const KEYS = 1000;
const VALUE_SIZE = 8000;
/** This is less than the reserve, and less than a rewrite needs. */
const ROOM_LEFT = 1 << 20;
const RESPONSE_MS_MAX = 20_000;

export const checkpointDiskFull: Case = {
  name: "checkpoint_full",
  about: "no space left for the database: puts are refused, nothing is lost, and free space or deletes bring it back",
  async run(context) {
    requireNamespaces();
    const disk = await SmallDisk.mount(context, "disk", DISK_SIZE);
    const server = context.server({
      wrapper: disk.wrapper,
      dataDirectory: join(disk.path, "data"),
      flags: ["--snapshot-count=100"],
    });
    await server.start();
    let client = await Client.open(server.port);
    const ledger = new Map<string, string>();
    await overwrite(client, ledger, 0, KEYS);
    await client.call(Maintenance.method.defragment, {});
    await overwrite(client, ledger, 0, KEYS);

    await fillUp(disk);
    const refused = await refusal(() => client.call(Maintenance.method.defragment, {}));
    check(/no space left on device/.test(refused), `the response does not say why: ${refused}`);
    await untilFull(client, true);
    const put = await refusal(() => client.call(KV.method.put, { key: bytes("refused") }));
    check(put.includes("disk is nearly full"), `a put ended so: ${put}`);
    check((await fetch(`${server.url}/health`)).status === 503, "/health says nothing");
    await deleteAndCompact(client, ledger, "key-9");
    await verify(client, ledger);
    const snap = join(server.dataDirectory, "member", "snap");
    const leftovers = await disk.run(["find", snap, "-name", "tmp*", "!", "-name", PREALLOCATION_MARK_NAME]);
    check(leftovers === "", `a temporary file takes the room that there is: ${leftovers}`);
    const before = await client.call(Maintenance.method.hashKV, {});
    client.close();

    // The member is killed, and restarts while the disk is still full.
    await server.stop("SIGKILL");
    await startOrRefuse(server);
    await server.stop("SIGKILL");
    await disk.makeRoom();
    await server.start();
    client = await Client.open(server.port);
    await verify(client, ledger);
    const after = await client.call(Maintenance.method.hashKV, { revision: before.hashRevision });
    check(
      after.hash === before.hash && after.compactRevision === before.compactRevision,
      `the hash at ${before.hashRevision} was ${before.hash} and is ${after.hash}`,
    );

    // The disk fills up and is cleared while the member runs. No rewrite may be due, or it would free space meanwhile.
    await client.call(Maintenance.method.defragment, {});
    await overwrite(client, ledger, 0, KEYS / 2);
    await fillUp(disk);
    await refusal(() => client.call(Maintenance.method.defragment, {}));
    await disk.makeRoom();
    await within(RESPONSE_MS_MAX, client.call(Maintenance.method.defragment, {}));
    await within(RESPONSE_MS_MAX, snapshot(client));
    await untilFull(client, false);

    // It fills up again, and this time the member frees the space.
    await overwrite(client, ledger, 0, KEYS);
    await fillUp(disk);
    await untilFull(client, true);
    await deleteAndCompact(client, ledger, "key-");
    await untilFull(client, false);
    await overwrite(client, ledger, 0, KEYS / 10);
    await verify(client, ledger);
    const last = await client.call(Maintenance.method.hashKV, {});
    client.close();
    await server.stop("SIGKILL");
    await server.start();
    client = await Client.open(server.port);
    await verify(client, ledger);
    const again = await client.call(Maintenance.method.hashKV, { revision: last.hashRevision });
    check(again.hash === last.hash, `the hash at ${last.hashRevision} was ${last.hash} and is ${again.hash}`);
    client.close();
    return `a rewrite on the full disk said "${refused}"`;
  },
};

let generation = 0;

async function overwrite(client: Client, ledger: Map<string, string>, from: number, to: number): Promise<void> {
  const stamp = String(++generation).padStart(8, "0");
  const value = bytes(stamp + "v".repeat(VALUE_SIZE));
  for (let i = from; i < to; i += 50) {
    await Promise.all(Array.from({ length: Math.min(50, to - i) }, async (_, offset) => {
      const key = `key-${i + offset}`;
      await client.call(KV.method.put, { key: bytes(key), value });
      ledger.set(key, stamp);
    }));
  }
}

async function untilFull(client: Client, isFull: boolean): Promise<void> {
  await until(async () => {
    const { errors } = await client.call(Maintenance.method.status, {});
    return errors.some((error) => error.includes("puts are refused")) === isFull;
  }, `Status says that the disk is ${isFull ? "" : "not "}full`);
}

async function deleteAndCompact(client: Client, ledger: Map<string, string>, prefix: string): Promise<void> {
  const { header } = await client.call(KV.method.deleteRange, { key: bytes(prefix), rangeEnd: prefixEnd(prefix) });
  for (const key of ledger.keys()) if (key.startsWith(prefix)) ledger.delete(key);
  await within(RESPONSE_MS_MAX, client.call(KV.method.compact, { revision: header!.revision, physical: true }));
}

async function verify(client: Client, ledger: ReadonlyMap<string, string>): Promise<void> {
  const { kvs } = await client.call(KV.method.range, { key: bytes("key-"), rangeEnd: prefixEnd("key-") });
  check(kvs.length === ledger.size, `${kvs.length} keys, and ${ledger.size} were written`);
  for (const { key, value } of kvs) {
    const expected = ledger.get(text(key));
    check(text(value.subarray(0, 8)) === expected, `${text(key)} is not what was acknowledged last`);
  }
}

/** Rejects with CallError. */
async function snapshot(client: Client): Promise<void> {
  const stream = client.connection.open(pathOf(Maintenance.method.snapshot));
  stream.onData = () => {};
  stream.sendMessage(new Uint8Array(0), true);
  const { code, message } = await stream.done;
  if (code !== 0) throw new CallError("Snapshot", code, message);
}

/** The message of the error with which the call ends. */
async function refusal(call: () => Promise<unknown>): Promise<string> {
  try {
    await within(RESPONSE_MS_MAX, call());
  } catch (error) {
    check(error instanceof CallError && !error.isLost, String(error));
    return error.message;
  }
  throw new Error("it succeeded on a full disk");
}

/** With so little free space the member may refuse to start, and must then say why. */
async function startOrRefuse(server: Server): Promise<void> {
  server.spawn();
  const end = await Promise.race([server.end, server.ready().then(() => undefined, () => undefined)]);
  if (end === undefined) return;
  const line = server.lastLogLine();
  check(end.code === 1 && /no space left/.test(line), `it ended with ${end.code ?? end.signal}: ${line}`);
}

/** Fills the disk once the member's background work has finished. */
async function fillUp(disk: SmallDisk): Promise<void> {
  await delay(500);
  await disk.fillUp(ROOM_LEFT);
}
