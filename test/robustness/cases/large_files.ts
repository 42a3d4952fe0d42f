/** Databases that are too large to be copied in a moment: rewritten and received, with and without disk space for it. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { KV } from "../../../src/gen/etcdserverpb/kv_pb.ts";
import { Maintenance } from "../../../src/gen/etcdserverpb/maintenance_pb.ts";
import { until } from "../../harness/until.ts";
import { bytes, CallError, Client } from "../../processes/client.ts";
import { kill, leaderNumberOf, placeThree, withClient, works } from "../cluster/cluster.ts";
import { type Case, check, type Context, megabytes } from "../context.ts";
import type { Server } from "../server.ts";
import { requireNamespaces, SmallDisk } from "../small_disk.ts";

const MIB = 2 ** 20;
const VALUE_SIZE = 16 * 1024;
const WRITERS = 16;
const DISK_SIZE = 900 * MIB;
/** A twentieth of the disk. */
const RESERVE_SIZE = 45 * MIB;
const DATA_SIZE = 80 * MIB;
const FLAGS = ["--value-cache-bytes=8MiB", "--quota-backend-bytes=8000000000"];
/** Otherwise the member makes space by purging WAL segments. */
const WITHOUT_PURGE = [...FLAGS, "--max-wals=0"];
const WAIT_MS_MAX = 240_000;
const WAITING = { timeoutMs: WAIT_MS_MAX, pollMs: 100 };

export const rewriteSpace: Case = {
  name: "rewrite_space",
  about: "a rewrite that does not fit is put off and leaves no file; one that fits may use the reserve",
  async run(context) {
    requireNamespaces();
    const disk = await SmallDisk.mount(context, "disk", DISK_SIZE);
    const server = context.server({
      wrapper: disk.wrapper,
      dataDirectory: join(disk.path, "data"),
      flags: WITHOUT_PURGE,
    });
    await server.start();
    const client = await Client.open(server.port);
    context.onEnd(() => client.close());
    await write(context, client, 0, DATA_SIZE);
    await client.call(Maintenance.method.defragment, {});
    const { hash, hashRevision: revision } = await client.call(Maintenance.method.hashKV, {});

    await disk.fillUp(DATA_SIZE + RESERVE_SIZE);
    await client.call(Maintenance.method.defragment, {});
    // The replaced file is freed in the background.
    await until(() => !hasDeletedFile(server), "the old file to be freed", WAITING);
    await disk.makeRoom();

    await disk.fillUp(DATA_SIZE);
    const refusal = await client.call(Maintenance.method.defragment, {}).catch((error) => error);
    check(refusal instanceof CallError && /no space left on device/.test(refusal.message), `it ended so: ${refusal}`);
    await server.logs("put off rewriting the database");
    check(linesOf(server, "put off rewriting the database").length === 1, "the log repeats the warning");
    await checkNoLeftovers(disk, server);
    await write(context, client, DATA_SIZE, MIB);

    await disk.makeRoom();
    await Promise.all([client.call(Maintenance.method.defragment, {}), write(context, client, DATA_SIZE, 4 * MIB)]);
    check((await server.metrics()).keelson_value_blocking_reads_total === 0, "a read has blocked");
    await server.stop("SIGKILL");
    await server.start();
    const after = await withClient(server, (again) => again.call(Maintenance.method.hashKV, { revision }));
    check(after.hash === hash, `the hash at ${revision} was ${hash} and is ${after.hash}`);
    return refusal.message;
  },
};

export const snapshotSpace: Case = {
  name: "snapshot_space",
  about:
    "a follower without space for a snapshot refuses it and lives; with space it gets it compressed, and appends to it",
  async run(context) {
    requireNamespaces();
    const disk = await SmallDisk.mount(context, "disk", DISK_SIZE);
    const cluster = placeThree(context, {
      flags: FLAGS,
      plans: { 2: { dataDirectory: `${disk.path}/data`, wrapper: disk.wrapper } },
    });
    await cluster.start();
    const follower = cluster.members[2]!;
    await kill(cluster, 2);
    await works(cluster, [0, 1]);
    await withClient(cluster.members[0]!, (each) => write(context, each, 0, DATA_SIZE), WAIT_MS_MAX);
    // A leader sends no entries from before its process started.
    await kill(cluster, 0, 1);
    await Promise.all([0, 1].map((member) => cluster.members[member]!.start()));
    const leader = cluster.members[await leaderNumberOf(cluster)]!;
    const client = await Client.open(leader.port);
    context.onEnd(() => client.close());
    await disk.fillUp(DATA_SIZE + RESERVE_SIZE / 2);
    follower.spawn();
    await until(() => linesOf(follower, "no space left on device").length >= 4, "refusals", WAITING);
    check(follower.isRunning, `the follower has ended: ${follower.lastLogLine()}`);
    await checkNoLeftovers(disk, follower);

    const before = await wireSizeOf(leader);
    await disk.makeRoom();
    await follower.ready();
    const wireSize = await wireSizeOf(leader) - before;
    check(wireSize > 0 && wireSize < DATA_SIZE / 3, `${wireSize} bytes on the wire for ${DATA_SIZE}`);
    await write(context, client, DATA_SIZE, 40 * MIB);
    await until(() => linesOf(follower, "saved snapshot to disk").length > 0, "a checkpoint", WAITING);
    check(linesOf(follower, '"rewritten":true').length === 0, "the received database was rewritten");
    await follower.stop("SIGKILL");
    await follower.start();
    const { hash, hashRevision: revision } = await client.call(Maintenance.method.hashKV, {});
    const own = await withClient(follower, (each) => each.call(Maintenance.method.hashKV, { revision }));
    check(own.hash === hash, `the leader's hash is ${hash}, the follower's ${own.hash}`);
    return `${megabytes(DATA_SIZE)} as ${megabytes(wireSize)} on the wire`;
  },
};

/** Writes values of which a quarter is random, to the keys of the bytes [start, start + size). */
async function write({ random }: Context, client: Client, start: number, size: number): Promise<void> {
  let next = start;
  await Promise.all(Array.from({ length: WRITERS }, async () => {
    while (next < start + size) {
      const value = new Uint8Array(VALUE_SIZE);
      value.set(random.bytes(VALUE_SIZE / 4));
      await client.call(KV.method.put, { key: bytes(`/large/${next += VALUE_SIZE}`), value });
    }
  }));
}

function hasDeletedFile({ pid }: Server): boolean {
  return execFileSync("ls", ["-l", `/proc/${pid}/fd`], { encoding: "utf8" }).includes("(deleted)");
}

function linesOf(server: Server, text: string): string[] {
  return server.logLines().filter((line) => line.includes(text));
}

async function wireSizeOf(server: Server): Promise<number> {
  const samples = Object.entries(await server.metrics());
  return samples.reduce((sum, [name, size]) => sum + (name.startsWith("keelson_snapshot_sent_wire") ? size : 0), 0);
}

async function checkNoLeftovers(disk: SmallDisk, { dataDirectory }: Server): Promise<void> {
  const found = await disk.run(["find", join(dataDirectory, "member", "snap"), "-name", "tmp*db", "-size", "+0"]);
  check(found === "", `a partial file is left: ${found}`);
}
