/** The ways in which a member comes back with another history. The real tools restore, and the result is put on the simulated disk. */
import { expect } from "bun:test";
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Cluster } from "../../src/gen/etcdserverpb/cluster_pb.ts";
import { runTool } from "../cli/tool.ts";
import { type BackupWorld, databaseOf, type Moment } from "./support.ts";

/** The flags that give a restored member the IDs that it had. */
const OLD_IDENTITY = ["--name", "test", "--initial-cluster", "test=http://localhost:2380"];
const OLD_TOKEN = "--initial-cluster-token=etcd-cluster";
/** A restored WAL is preallocated zeros after this. */
const WAL_SIZE = 16 * 1024;

export interface Saved {
  readonly moment: Moment;
  readonly database: Uint8Array;
  /** The member's files, as a snapshot of the disk has them. */
  readonly files: ReadonlyMap<string, Uint8Array>;
}

export async function save(world: BackupWorld): Promise<Saved> {
  const { clock, member, disk } = world.server;
  const database = await clock.run(databaseOf(member));
  const files = [...disk.contents()].filter(([path]) => path.startsWith("data/member/") && !path.endsWith("/"));
  return { moment: world.moments.at(-1)!, database, files: new Map(files.map(([path, data]) => [path, data.slice()])) };
}

export async function rollBackDisk(world: BackupWorld, { files, moment }: Saved): Promise<void> {
  await replaceMember(world, files, moment);
}

/** An empty cluster with the same flags, and so the same ID. */
export async function recreate(world: BackupWorld): Promise<void> {
  await replaceMember(world, new Map(), world.moments[0]);
}

export async function forceNewCluster(world: BackupWorld): Promise<void> {
  // It needs a member to remove. A learner leaves the quorum as it is.
  const peerURLs = [`http://other:${1024 + world.random.below(60_000)}`];
  if (world.server.member.members.length === 1) {
    await world.server.call(Cluster.method.memberAdd, { peerURLs, isLearner: true });
  }
  await world.stopMember();
  await world.startMember(undefined, { forcesNewCluster: true });
}

export async function restoreSnapshot(world: BackupWorld, { database, moment }: Saved): Promise<void> {
  await restoreWith(world, (directory) => {
    writeFileSync(join(directory, "saved.db"), database);
    return ["snapshot", "restore", join(directory, "saved.db"), "--skip-hash-check", "--bump-revision=0", OLD_TOKEN];
  }, moment);
}

/** `backup restore` of the newest state, which is `moment`. */
export async function restoreBackup(world: BackupWorld, moment: Moment, ...flags: string[]): Promise<void> {
  await restoreWith(
    world,
    (directory) => ["backup", "restore", "--from", writeStore(world, directory), ...flags],
    moment,
  );
}

/** Writes the archive to a directory, and returns its URL. */
export function writeStore({ objects }: BackupWorld, directory: string): string {
  for (const [name, data] of objects.contents) {
    const path = join(directory, "store", name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, data);
  }
  return `file://${join(directory, "store")}`;
}

async function restoreWith(world: BackupWorld, argsOf: (directory: string) => string[], moment: Moment): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "keelson-restore-"));
  try {
    const args = [...argsOf(directory), ...OLD_IDENTITY, "--data-dir", join(directory, "data")];
    expect(await runTool(args, { program: "keelson" })).toMatchObject({ code: 0 });
    const files = new Map<string, Uint8Array>();
    for (const name of readdirSync(join(directory, "data/member"), { recursive: true, encoding: "utf8" })) {
      const path = join(directory, "data/member", name);
      if (statSync(path).isFile() && !name.endsWith(".tmp")) files.set(`data/member/${name}`, readStart(path));
    }
    await replaceMember(world, files, moment);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function readStart(path: string): Uint8Array {
  const data = new Uint8Array(path.endsWith(".wal") ? WAL_SIZE : statSync(path).size);
  const descriptor = openSync(path, "r");
  readSync(descriptor, data, 0, data.length, 0);
  closeSync(descriptor);
  return data;
}

/** The archiver's own folder stays, with whatever it holds of the old WAL. */
async function replaceMember(world: BackupWorld, files: Saved["files"], moment: Moment): Promise<void> {
  await world.stopMember();
  const { disk, clock } = world.server;
  await clock.run(disk.removeDirectory("data/member"));
  for (const [path, data] of files) disk.place(path, data.slice());
  await world.startMember(moment);
}
