/** A stall that does not end well: it outlasts the member's memory, or the member loses its power. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync } from "node:fs";
import { load } from "../../bench/measure.ts";
import { MEMORY_CGROUP, MemoryCgroup } from "../../bench/memory_cgroup.ts";
import { delay, until } from "../../harness/until.ts";
import { SmallDisk } from "../../robustness/small_disk.ts";
import { processTree } from "../../runner/starvation.ts";
import { Cluster, SETTLING, STEADY, THREE } from "../cluster/cluster.ts";
import { podContextOf } from "../cluster/host.ts";
import { DISK_SIZE, MACHINES, Machines } from "../cluster/machines.ts";
import type { Member } from "../cluster/member.ts";
import { RELEASE } from "../cluster/releases.ts";
import { type Case, type Context, expectMatch } from "../context.ts";
import { bystanders } from "../failover/bystanders.ts";
import { expectNoFailure } from "../failover/load.ts";
import { goProgram } from "../tools.ts";

const MEMORY_LIMIT = 256 * 2 ** 20;
/** 10 MB a second, so the first half of the short stall already exceeds the memory limit. */
const HEAVY_PUTS = [
  "--clients",
  "10",
  "--conns",
  "1",
  "--rate",
  "200",
  "--val-size",
  "50000",
  "--key-space-size",
  "500",
];
const STALL_SECONDS = 60;
const LONG_STALL_SECONDS = 600;
const STATUS_POLL_MS = 1000;

export const degradedMemory: Case = {
  name: "degraded_memory",
  about:
    "a stall outlasts a member's memory: it stays within its limit, etcd's client moves on, and it recovers by itself",
  needs: [...MACHINES, MEMORY_CGROUP, goProgram("bystanders")],
  isTimed: true,
  async run(context) {
    const machines = await Machines.create(context, 3);
    const [plan, ...others] = machines.plans;
    using cgroup = new MemoryCgroup(MEMORY_LIMIT, `keelson-degraded-${context.settings.port}`);
    const limited = { ...plan, wrapper: [...cgroup.entering, ...plan.wrapper!] };
    const cluster = new Cluster(context, [limited, ...others], {
      flags: [...STEADY, "--auto-compaction-retention=10s"],
    });
    try {
      const summary = await outlastMemory(
        cluster,
        machines,
        context.settings.isLong ? LONG_STALL_SECONDS : STALL_SECONDS,
      );
      assert(!cgroup.hasKilled, "the kernel has killed a process of the member");
      return summary;
    } finally {
      await cluster.stop();
    }
  },
};

async function outlastMemory(cluster: Cluster, machines: Machines, seconds: number): Promise<string> {
  const [stalled, leader] = cluster.members;
  await cluster.start();
  await cluster.moveLeader(leader);
  const movedMs = Date.now() + seconds * 1000 / 2;
  const urls = cluster.members.map(({ url }) => url);
  const calls = await bystanders(cluster.directory, urls, ["-watch=false", "-pause=100ms"], async () => {
    await machines.diskOf(stalled).frozen(async () => {
      const puts = load(leader, "put", [...HEAVY_PUTS, "--duration", `${seconds}s`]).then(() => true);
      // The member refuses gRPC connections once it is behind, so these requests use the gateway.
      do await cluster.status(stalled); while (!await Promise.race([puts, delay(STATUS_POLL_MS)]));
      const [own, head] = await Promise.all([cluster.status(stalled), cluster.status(leader)]);
      assert(Number(own.raftAppliedIndex) < Number(head.raftAppliedIndex) / 2, `${stalled} has not fallen behind`);
      const { stdout, stderr } = await cluster.attempt("status", "--endpoints", stalled.endpoint, "-w", "json");
      expectMatch("status", stdout + stderr, /DISK_TOO_SLOW/);
    });
    await cluster.caughtUp(stalled);
    await until(async () => (await fetch(`${stalled.url}/readyz`)).ok, `${stalled} is ready`, SETTLING);
  });
  expectNoFailure("after the client should have moved", calls.filter(({ startMs }) => startMs > movedMs));
  await stalled.put("recovered", "yes");
  await cluster.compare();
  const failedCount = calls.filter(({ error }) => error !== undefined).length;
  return `peak of ${
    Math.round(stalled.memory().peak / 2 ** 20)
  } MiB; ${failedCount} of ${calls.length} calls failed before the move`;
}

/** Enough for a checkpoint to be due, which takes 16 MiB of WAL. */
const PUT_COUNT = 300;
const VALUE = randomBytes(50_000).toString("hex");
/** Time for a checkpoint, and for several chunks and a base of the backup. */
const BACKGROUND_MS = 5000;

export const degradedPower: Case = {
  name: "degraded_power",
  about: "the power fails while a WAL's disk stalls: both releases and etcd catch up, and the backup restores",
  needs: [...MACHINES, RELEASE],
  isTimed: true,
  async run(context) {
    const disk = await SmallDisk.mount(podContextOf(context), "disk", DISK_SIZE, "mkfs.ext4");
    const plans = [{ ...THREE[0], wrapper: disk.wrapper }, ...THREE.slice(1)];
    const cluster = new Cluster(context, plans, { flags: [...STEADY, "--snapshot-count", "50"] });
    const [stalled, ...others] = cluster.members;
    const [peer] = others;
    const archive = `file://${cluster.path("archive")}`;
    const backupFlags = ["--backup-to", archive, "--backup-interval", "500ms", "--backup-base-interval", "3s"];
    mkdirSync(cluster.path("archive"));
    stalled.spawn("--wal-dir", `${disk.path}/wal`, ...backupFlags);
    await Promise.all([stalled.ready(), ...others.map((member) => member.start())]);
    await putAndArchive(cluster, stalled, archive);

    await disk.frozen(async () => {
      for (let i = 0; i < PUT_COUNT; i++) await peer.put(`key${i}`, VALUE);
      await stalled.put("last", "stalled");
      await delay(BACKGROUND_MS);
      // The data directory keeps even what was not synced, since the danger is a state that is ahead of the WAL.
      for (const pid of processTree(stalled.pid)) process.kill(pid, "SIGKILL");
      await disk.run(["cp", "--archive", `${disk.path}/wal`, cluster.path("wal")]);
      cpSync(stalled.dataDirectory, cluster.path("data"), { recursive: true });
    });
    await stalled.end;
    const revisions = [await restore(context, peer, archive, "at-loss")];
    await cluster.stop();

    // Each program gets copies of all directories, so that no peer remembers what the program before it has acknowledged.
    for (const kind of ["etcd", "last-release", "subject"] as const) {
      const copyOf = (path: string) => {
        cpSync(path, `${path}-${kind}`, { recursive: true });
        return `${path}-${kind}`;
      };
      await cluster.stop();
      for (const member of others) member.spawn("--data-dir", copyOf(member.dataDirectory));
      stalled.kind = kind;
      const directories = ["--data-dir", copyOf(cluster.path("data")), "--wal-dir", copyOf(cluster.path("wal"))];
      stalled.spawn(...directories, ...kind === "subject" ? backupFlags : []);
      await stalled.ready();
      assert.equal(await stalled.get("last"), "stalled", `${stalled} lacks the last put`);
      await cluster.compare();
    }
    await putAndArchive(cluster, stalled, archive);
    await cluster.keelson("backup", "verify", "--from", archive);
    revisions.push(await restore(context, peer, archive, "afterwards"));
    return `the backup had revision ${revisions[0]} at the loss, and ${revisions[1]} afterwards`;
  },
};

/** The member becomes the leader, because a follower's archiver would first wait a minute for the leader's. */
async function putAndArchive(cluster: Cluster, member: Member, archive: string): Promise<void> {
  await cluster.moveLeader(member);
  await member.put("archived", "yes");
  const { revision } = (await cluster.status(member)).header;
  const isStored = async () =>
    (await cluster.keelson("backup", "restore", "--from", archive, "--dry-run")).includes(`revision ${revision} of`);
  await until(isStored, `revision ${revision} in the backup`, { ...SETTLING, pollMs: 500 });
}

/** Restores the newest state, and returns its revision. Throws unless the member had the same data at that revision. */
async function restore(context: Context, member: Member, archive: string, name: string): Promise<string> {
  const dataDirectory = `${context.directory}/${name}`;
  await context.keelson(["backup", "restore", "--from", archive, "--bump-revision", "0", "--data-dir", dataDirectory]);
  const restored = await context.startServer("subject", { dataDirectory });
  type Hash = { readonly header: { readonly revision: string }; readonly hash: number };
  const { header: { revision }, hash } = await restored.call<Hash>("maintenance/hashkv", {});
  assert.equal(hash, (await member.call<Hash>("maintenance/hashkv", { revision })).hash, `${name}: the hashes differ`);
  await restored.stop("SIGKILL");
  return revision;
}
