/**
 * A member applies entries while its WAL, which has a disk of its own, is stalled. The whole cluster loses power before
 * each operation on that member's files, during the stall and while the backlog is written. The member must then start,
 * and reach the state of the others with every acknowledged write.
 */

import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "bun:test";
import { CompactionRequestSchema } from "../../src/gen/etcdserverpb/kv_pb.ts";
import { ANONYMOUS } from "../../src/member/mod.ts";
import { RaftOperation } from "../../src/transport/wire/mod.ts";
import { type ClusterMember, SimulatedCluster } from "../harness/cluster.ts";
import type { SimulatedDisk } from "../harness/simulated_disk.ts";
import { beginPut, put, read, untilEqual, valueAt } from "./cluster_support.ts";

const OPTIONS = { walDirectory: "wal", snapshotCatchUpEntries: 5, snapshotCount: 8, checkpointLogSize: 512 };
const STALL_MS = 1500;
/** After this many puts, the leader has dropped the first entries from its memory. */
const SNAPSHOT_PUTS = 120;

/** What a power loss would leave of each disk, and how many puts were acknowledged by then. */
interface Image {
  readonly moment: string;
  readonly disks: readonly SimulatedDisk[];
  readonly putCount: number;
}

class Stall {
  readonly cluster: SimulatedCluster;
  readonly member: ClusterMember;
  readonly images: Image[] = [];
  #putCount = 0;
  #recovery: PromiseWithResolvers<void> | undefined;
  #isRecording = false;

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
    [this.member] = cluster.machines;
  }

  /** Restarts the member on a disk that can stall. */
  async prepare(): Promise<void> {
    const { cluster, member } = this;
    await cluster.stop(member, true);
    member.disk = member.disk.kill({
      seed: 1,
      latency: ({ path }) => (path.startsWith("wal") ? this.#recovery?.promise : undefined) ?? Promise.resolve(),
      fault: ({ kind, path }) => void this.#record(`${kind} of ${path}`),
    });
    await cluster.restart(member);
    await this.write(3, await cluster.untilLeader());
    await untilEqual(cluster);
    // A checkpoint that was still running at the stall would keep the next one from starting.
    await cluster.clock.advance(STALL_MS);
  }

  begin(): void {
    this.#isRecording = true;
    this.#recovery = Promise.withResolvers();
  }

  async end(): Promise<void> {
    await this.cluster.clock.advance(STALL_MS);
    this.#record("the end of the stall");
    this.#recovery!.resolve();
    await this.cluster.clock.advance(STALL_MS);
    this.#record("the end");
    this.#isRecording = false;
  }

  async write(count: number, machine: ClusterMember = this.member): Promise<void> {
    for (let i = 0; i < count; i++, this.#putCount++) {
      expect(await put(this.cluster, machine, `key${this.#putCount}`, "value")).toBe("done");
    }
  }

  #record(moment: string): void {
    if (!this.#isRecording) return;
    const seed = this.images.length;
    const disks = this.cluster.machines.map(({ disk }) => disk.copy({ seed }));
    this.images.push({ moment: `${seed}, before ${moment}`, disks, putCount: this.#putCount });
  }
}

const SCENARIOS: Readonly<Record<string, (stall: Stall) => Promise<void>>> = {
  async "a checkpoint"(stall) {
    stall.begin();
    await stall.write(4);
    stall.member.running.openSnapshot().catch(() => {});
    await stall.write(8);
  },
  async "a rewrite"(stall) {
    stall.begin();
    await stall.write(3);
    stall.member.running.defragment().catch(() => {});
    await stall.write(3);
  },
  async "a compaction"(stall) {
    const { facade, keyspace } = stall.member.running;
    stall.begin();
    await stall.write(4);
    const request = create(CompactionRequestSchema, { revision: BigInt(keyspace.store.revision) });
    facade.propose(ANONYMOUS, RaftOperation.COMPACTION, toBinary(CompactionRequestSchema, request), () => {});
    await stall.write(2);
    expect(keyspace.store.compactRevision).toBe(Number(request.revision));
  },
  async "a replaced tail"(stall) {
    const { cluster, member } = stall;
    cluster.leader()!.running.moveLeader(member.running.id, () => {});
    await cluster.untilLeader((machine) => machine === member);
    cluster.isolate(member);
    // The tail reaches beyond the next checkpoint, so the WAL's length does not show that it lacks the applied entries.
    const puts = Array.from({ length: 30 }, () => beginPut(member, "uncommitted", "value"));
    await cluster.until(() => puts.every(({ answer }) => answer !== undefined));
    const leader = await cluster.untilLeader((machine) => machine !== member);
    await stall.write(1, leader);
    stall.begin();
    cluster.network.heal();
    await untilEqual(cluster);
    await stall.write(12);
  },
  async "a received snapshot"(stall) {
    const { cluster, member } = stall;
    const { snapshotCount } = cluster.network;
    stall.begin();
    await stall.write(12);
    cluster.isolate(member);
    await stall.write(SNAPSHOT_PUTS, cluster.leader());
    cluster.network.heal();
    await cluster.until(() => cluster.network.snapshotCount > snapshotCount);
  },
  async "a stop"(stall) {
    stall.begin();
    await stall.write(4);
    void stall.member.running.stop();
  },
};

test.each(Object.keys(SCENARIOS))("a power loss at any moment of a stall with %s loses nothing", async (name) => {
  const cluster = await SimulatedCluster.start(3, OPTIONS);
  const { machines } = cluster;
  const stall = new Stall(cluster);
  await stall.prepare();
  await SCENARIOS[name](stall);
  await stall.end();
  expect(stall.images.length).toBeGreaterThan(5);
  for (const { moment, disks, putCount } of stall.images) {
    for (const [i, machine] of machines.entries()) {
      cluster.crash(machine);
      machine.disk = disks[i];
    }
    for (const machine of machines) await cluster.restart(machine);
    await cluster.untilLeader();
    await read(cluster, stall.member, "key0");
    await untilEqual(cluster);
    const keys = Array.from({ length: putCount }, (_, i) => `key${i}`);
    const states = machines.map((machine) => ({
      moment,
      revision: machine.running.keyspace.store.revision,
      lost: keys.filter((key) => valueAt(machine, key) !== "value"),
      uncommitted: valueAt(machine, "uncommitted"),
      fatal: machine.fatal,
    }));
    const { revision } = states[1];
    expect(states).toEqual(machines.map(() => ({ moment, revision, lost: [], uncommitted: undefined, fatal: [] })));
  }
  await cluster.stopAll();
}, 600_000);
