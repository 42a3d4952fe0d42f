/**
 * Cases of old disks and restores that involve etcd, the last release, a separate WAL directory, or the timing of the
 * backup's reader. test/cluster/autopilot tests the decisions, and the simulated deployments test their combinations.
 */

import assert from "node:assert/strict";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { Cluster, named, THREE } from "../cluster/cluster.ts";
import type { Member } from "../cluster/member.ts";
import { RELEASE } from "../cluster/releases.ts";
import {
  copy,
  hasKey,
  launchEtcd,
  launchManaged,
  put,
  SELF_MANAGED,
  sets,
  voters,
  waitsFor,
} from "../cluster/self_managed.ts";
import type { Case } from "../context.ts";
import { programPath } from "../tools.ts";

const RELEASED = "last-release";
const SINGLE = ["--cluster-size", "1"];
/** Each poll starts a process, which takes CPU time from the members. */
const BY_COMMAND = { pollMs: 500 };

const spawn = (member: Member): void => member.spawn();
const imageOf = (member: Member): string => `${member.dataDirectory}-image`;

/** m0 and m1 return with old disks, and serve "other". Then m2 returns with "paid". */
async function fork(cluster: Cluster): Promise<void> {
  const { members } = cluster;
  const [m0, m1, m2] = members;
  members.forEach(spawn);
  for (const member of members) await put(member, "old");
  await cluster.stop("SIGKILL");
  for (const member of [m0, m1]) copy(member.dataDirectory, imageOf(member));
  members.forEach(spawn);
  await put(m2, "paid");
  await m2.stop("SIGTERM");
  await cluster.stop("SIGKILL");
  for (const member of [m0, m1]) copy(imageOf(member), member.dataDirectory);
  [m0, m1].forEach(spawn);
  for (let count = 0; count < 3; count++) await put(m0, "other");
  m2.spawn();
}

/** Waits until `status` of both releases fails, and these members have these codes. The first endpoint runs the last release. */
async function shows(cluster: Cluster, codes: Record<number, string>, text: RegExp): Promise<void> {
  const endpoints = ["--endpoints", cluster.endpoints.toReversed().join()];
  await until(
    async () => {
      const { code, stdout } = await cluster.attempt("status", "-w", "json", ...endpoints);
      const { members = [] } = JSON.parse(stdout || "{}");
      return code === 1 &&
        Object.entries(codes).every(([n, wanted]) =>
          members[n]?.conditions.some(({ code }: { code: string }) => code === wanted)
        );
    },
    `status shows ${Object.values(codes)}`,
    BY_COMMAND,
  );
  const { code, stdout } = await execute(RELEASE.path, ["status", ...endpoints]);
  assert.equal(code, 1, stdout);
  assert.match(stdout, text);
}

export const historiesHeld: Case = {
  name: "histories_held",
  about: "an intact disk is held beside a reverted quorum; this release and the last read each other's hold",
  needs: [RELEASE],
  async run(context) {
    const cluster = new Cluster(context, THREE, SELF_MANAGED);
    const [m0, m1, m2] = cluster.members;
    m1.kind = m2.kind = RELEASED;
    await fork(cluster);
    await shows(cluster, { 0: "PEER_HELD", 2: "HELD_FORKED" }, /m2 at .* is held/);
    await sets(m0, "keelson_autopilot_conflict");
    // Only a hold that was read from the file is lifted at the start. This release then imposes it again.
    await m2.stop("SIGKILL");
    await cluster.keelson("resolve", "--data-dir", m2.dataDirectory, "--keep");
    launchManaged(m2, "subject");
    await m2.logs("an operator has lifted the hold");
    await shows(cluster, { 0: "PEER_HELD", 1: "PEER_HELD", 2: "HELD_FORKED" }, /m2 at .* is held/);
    await cluster.stop("SIGKILL");
    launchManaged(m2, RELEASED);
    await waitsFor(m2, /conflict: m2 at .* is held at revision .* --discard/);
  },
};

export const historiesKept: Case = {
  name: "histories_kept",
  about: "after a founder from before the growth has served alone, `resolve --keep` makes the held members serve",
  async run(context) {
    const [sizeFile, founder] = ["size", "founder"].map((name) => join(context.directory, name));
    const cluster = new Cluster(context, THREE, { ...SELF_MANAGED, flags: ["--cluster-size-file", sizeFile] });
    const [m0, m1, m2] = cluster.members;
    writeFileSync(sizeFile, "1");
    cluster.members.forEach(spawn);
    await put(m0, "old");
    await m0.stop("SIGTERM");
    copy(m0.dataDirectory, founder);
    m0.spawn();
    writeFileSync(sizeFile, "3");
    await voters(cluster, "m0,m1,m2");
    for (const member of [m1, m2]) await put(member, "new");

    await cluster.stop("SIGKILL");
    copy(founder, m0.dataDirectory);
    m0.spawn();
    await put(m0, "alone");
    [m1, m2].forEach(spawn);
    for (const member of [m1, m2]) await waitsFor(member, /has forked from the cluster that serves/);
    await m0.stop("SIGTERM");
    for (const member of [m1, m2]) await cluster.keelson("resolve", "--data-dir", member.dataDirectory, "--keep");
    await hasKey(m1, "new");
  },
};

export const historiesEtcdutl: Case = {
  name: "histories_etcdutl",
  about: "a restore by etcdutl serves, although the backup holds an earlier restore with the same IDs and more entries",
  async run(context) {
    const [store, snapshot] = ["store", "snapshot.db"].map((name) => join(context.directory, name));
    const flags = [...SINGLE, "--backup-to", `file://${store}`, "--backup-interval", "200ms"];
    const cluster = new Cluster(context, named("m0"), { ...SELF_MANAGED, flags });
    const [m0] = cluster.members;
    const restore = [
      ...["snapshot", "restore", snapshot, "--data-dir", m0.dataDirectory, "--name", "m0"],
      ...["--initial-cluster", cluster.initialCluster, "--initial-advertise-peer-urls", m0.peerUrl],
      ...["--bump-revision=0", "--initial-cluster-token=etcd-cluster"],
    ];
    const restoreWith = async (tool: () => Promise<unknown>) => {
      await m0.stop("SIGTERM");
      m0.wipe();
      await tool();
      m0.spawn();
      await hasKey(m0, "saved");
    };
    mkdirSync(store);
    m0.spawn();
    await put(m0, "saved");
    for (let count = 1; count <= 2; count++) {
      await cluster.keelson("snapshot", "save", snapshot, "--endpoints", m0.endpoint);
      await restoreWith(() => cluster.keelson(...restore));
    }
    await put(m0, "later");
    await restoreWith(() => executeOrThrow(programPath("etcdutl"), restore));
  },
};

export const historiesTakenOver: Case = {
  name: "histories_taken_over",
  about: "--restore-if-empty restores the cluster that was made from a snapshot of one that etcd had founded",
  async run(context) {
    const cluster = new Cluster(context, named("m0"), SELF_MANAGED);
    const [m0] = cluster.members;
    const [backup, file] = ["backup", "snapshot.db"].map((name) => join(context.directory, name));
    const identity = ["--initial-cluster", cluster.initialCluster, "--initial-advertise-peer-urls", m0.peerUrl];
    const flags = [...SINGLE, "--restore-if-empty", "--backup-to", `file://${backup}`, "--backup-interval", "1s"];
    const serves = async (value: string) => {
      launchManaged(m0, "subject", ...flags);
      await hasKey(m0, value);
      await until(
        async () => /^keelson_backup_restorable_timestamp_seconds [1-9]/m.test(await m0.page("/metrics")),
        "a backup",
        BY_COMMAND,
      );
    };
    const wipe = async () => {
      await m0.stop("SIGTERM");
      m0.wipe();
    };
    mkdirSync(backup);
    launchEtcd(m0);
    await put(m0, "old");
    await m0.stop("SIGTERM");
    await serves("old");
    await cluster.keelson("snapshot", "save", file, "--endpoints", m0.endpoint);
    await wipe();
    const target = ["--name", "m0", "--data-dir", m0.dataDirectory, "--initial-cluster-token", "second"];
    await cluster.keelson("snapshot", "restore", file, ...identity, ...target);
    // A snapshot does not prove its origin, so the operator has to say that this cluster continues the backup.
    await cluster.keelson("backup", "adopt", "--data-dir", m0.dataDirectory);
    await serves("old");
    await put(m0, "new");
    await wipe();
    await serves("new");
  },
};

export const historiesLateNetwork: Case = {
  name: "histories_late_network",
  about: "reverted disks elect no leader if their peers and the backup become reachable only after their start",
  async run(context) {
    const store = join(context.directory, "store");
    const from = `file://${store}`;
    const flags = ["--backup-to", from, "--backup-interval", "200ms"];
    const cluster = new Cluster(context, THREE, { ...SELF_MANAGED, flags });
    const [m0, m1, m2] = cluster.members;
    mkdirSync(store);
    cluster.members.forEach(spawn);
    const old = await put(m0, "old");
    for (const member of cluster.members) await hasKey(member, "old");
    await cluster.stop("SIGTERM");
    for (const member of cluster.members) copy(member.dataDirectory, imageOf(member));
    cluster.members.forEach(spawn);
    const paid = await put(m0, "paid");
    await until(
      async () => (await cluster.attempt("backup", "list", "--from", from)).stdout.includes(`to ${paid} `),
      "the backup has the write",
      BY_COMMAND,
    );
    await cluster.stop("SIGTERM");

    // Each member starts while the backup cannot be read and no peer responds.
    const marker = join(store, "archive.json");
    renameSync(marker, `${store}-marker`);
    writeFileSync(marker, JSON.stringify({ format: 99 }));
    for (const member of [m0, m1]) {
      copy(imageOf(member), member.dataDirectory);
      member.spawn();
      await member.logs("starting initial election tick advance");
      member.signal("SIGSTOP");
    }
    renameSync(`${store}-marker`, marker);
    for (const member of [m0, m1]) member.signal("SIGCONT");
    const reason = new RegExp(`elect no leader at revision ${old}.*the backup has, up to revision ${paid}`);
    for (const member of [m0, m1]) await waitsFor(member, reason);
    m2.spawn();
    await hasKey(m0, "paid");
  },
};

export const historiesWalVolume: Case = {
  name: "histories_wal_volume",
  about: "a member of a cluster heals when its WAL volume fails to mount, and again when that returns",
  async run(context) {
    const volume = join(context.directory, "volume");
    const plans = [...named("m0", "m1"), { name: "m2", flags: ["--wal-dir", join(volume, "wal")] }];
    const cluster = new Cluster(context, plans, SELF_MANAGED);
    const [m0, , m2] = cluster.members;
    cluster.members.forEach(spawn);
    await put(m0);
    const unmount = () => renameSync(volume, `${volume}-unmounted`);
    for (const change of [unmount, () => copy(`${volume}-unmounted`, volume)]) {
      const before = await voters(cluster, "m0,m1,m2");
      await m2.stop("SIGTERM");
      change();
      m2.spawn();
      await voters(cluster, "m0,m1,m2", before.m2);
      await hasKey(m2);
    }
  },
};

export const historiesSingle: Case = {
  name: "histories_single",
  about: "a single member waits for its WAL volume; --restore-from makes a copy that has one too, and its own backup",
  async run(context) {
    const pathOf = (name: string, n: number) => join(context.directory, `${name}${n}`);
    const storeOf = (n: number) => `file://${pathOf("store", n)}`;
    const [cluster, copied] = [0, 1].map((n) => {
      const backup = ["--backup-to", storeOf(n), "--backup-interval", "200ms"];
      const flags = [...SINGLE, "--wal-dir", join(pathOf("volume", n), "wal"), ...backup];
      return new Cluster(context, named(`m${n}`), { ...SELF_MANAGED, flags });
    });
    const [m0] = cluster.members;
    const [m1] = copied.members;
    const list = async (n: number) => (await cluster.attempt("backup", "list", "--from", storeOf(n))).stdout;
    for (const n of [0, 1]) mkdirSync(pathOf("store", n));
    m0.spawn();
    const production = await put(m0, "production");
    await until(async () => (await list(0)).includes(`to ${production} `), "production has a backup", BY_COMMAND);
    await m0.stop("SIGTERM");
    renameSync(pathOf("volume", 0), pathOf("unmounted", 0));
    m0.spawn();
    await waitsFor(m0, /the WAL is missing/);
    renameSync(pathOf("unmounted", 0), pathOf("volume", 0));
    await hasKey(m0, "production");

    m1.spawn("--restore-from", storeOf(0));
    await hasKey(m1, "production");
    const staging = await put(m1, "staging");
    assert.ok(staging > production + 1_000_000, "the restore has raised the revision");
    await until(async () => (await list(1)).includes(`to ${staging} `), "the copy has its own backup", BY_COMMAND);
    assert.equal((await list(0)).match(/^cluster/gm)!.length, 1);
  },
};
