/**
 * Old disks and restores, where etcd, an earlier release or a separate WAL directory has a part, or the timing of the
 * backup's reader. test/cluster/autopilot has the decisions, and the simulated deployments their combinations.
 */

import assert from "node:assert/strict";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow } from "../../processes/execute.ts";
import { RELEASE_0_3 } from "../cluster/releases.ts";
import { Trio } from "../cluster/trio.ts";
import type { Case } from "../context.ts";
import { programPath } from "../tools.ts";

const ALL = [0, 1, 2];
const NIGHTLY = "restarts members many times";
const SINGLE = ["--cluster-size", "1"];
/** Each look starts a process, which takes CPU time from the members. */
const BY_COMMAND = { pollMs: 500 };

async function succeeds(trio: Trio, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await trio.keelson(...words);
  assert.equal(code, 0, stderr);
  return stdout;
}

/** m0 and m1 go back in time, and serve "other". Then m2 returns with "paid". */
async function fork(trio: Trio, start: (n: number) => void): Promise<void> {
  const stopAll = () => Promise.all(ALL.map((n) => trio.stop(n, "SIGKILL")));
  ALL.forEach(start);
  for (const n of ALL) await trio.put("old", n);
  await stopAll();
  for (const n of [0, 1]) trio.copy(trio.directory(n), `${trio.directory(n)}-image`);
  ALL.forEach(start);
  await trio.put("paid", 2);
  await trio.stop(2, "SIGTERM");
  await stopAll();
  for (const n of [0, 1]) trio.copy(`${trio.directory(n)}-image`, trio.directory(n));
  [0, 1].forEach(start);
  for (let count = 0; count < 3; count++) await trio.put("other");
  start(2);
}

/** Waits until `status` of both releases fails, and these members have these codes. The first endpoint is the oldest program. */
async function shows(trio: Trio, codes: Record<number, string>, text: RegExp): Promise<void> {
  const endpoints = ["--endpoints", [2, 1, 0].map((n) => trio.endpoint(n)).join()];
  await until(
    async () => {
      const { code, stdout } = await trio.keelson("status", "-w", "json", ...endpoints);
      const { members = [] } = JSON.parse(stdout || "{}");
      return code === 1 &&
        Object.entries(codes).every(([n, wanted]) =>
          members[n]?.conditions.some(({ code }: { code: string }) => code === wanted)
        );
    },
    `status shows ${Object.values(codes)}`,
    BY_COMMAND,
  );
  const { code, stdout } = await execute(RELEASE_0_3.path, ["status", ...endpoints]);
  assert.equal(code, 1, stdout);
  assert.match(stdout, text);
}

async function sets(trio: Trio, gauge: string): Promise<void> {
  await until(async () => (await trio.page(0, "/metrics")).includes(`\n${gauge} 1\n`), `m0 sets ${gauge}`);
}

export const historiesMixed: Case = {
  name: "histories_mixed",
  about: "`status` of this release and of 0.3.0 show etcd's alarm, and a fork until its member is removed",
  nightly: NIGHTLY,
  needs: [RELEASE_0_3],
  async run(context) {
    const released = [RELEASE_0_3.path];
    const trio = new Trio(context);
    const status = () => trio.keelson("status", "--endpoints", ALL.map((n) => trio.endpoint(n)).join());
    const programs = [context.settings.subject.split(/\s+/), released, [programPath("server")]];
    for (const n of ALL) trio.startStatic(n, [...programs[n], "--quota-backend-bytes", "200000"]);
    await trio.put();
    await until(async () => (await trio.etcdctl(0, "put", "big", "x".repeat(100_000))).code !== 0, "the quota is full");
    await shows(trio, { 0: "ALARM_NOSPACE", 1: "ALARM_NOSPACE", 2: "ALARM_NOSPACE" }, /alarm NOSPACE/);

    for (const n of ALL) await trio.stop(n, "SIGKILL");
    for (const n of ALL) rmSync(trio.directory(n), { recursive: true });
    await fork(trio, (n) => trio.startStatic(n, n === 1 ? released : undefined));
    await shows(trio, { 0: "FORKED", 1: "FORKED", 2: "FORKED" }, /logs of members have forked/);
    await sets(trio, "keelson_forked_peers");
    assert.match((await status()).stdout, /forked from that of m2 at http.*\n.*member remove.*recover.*--archive/);
    const { m2 } = await trio.voters("m0,m1,m2");
    await trio.stop(2, "SIGKILL");
    await until(async () => (await trio.etcdctl(0, "member", "remove", m2)).code === 0, "m2 is removed");
    await until(async () => (await status()).code === 0, "the fork ends with the member", BY_COMMAND);
  },
};

export const historiesHeld: Case = {
  name: "histories_held",
  about: "an intact disk is held beside a reverted quorum; this release and 0.3.0 read each other's hold",
  nightly: NIGHTLY,
  needs: [RELEASE_0_3],
  async run(context) {
    const released = [RELEASE_0_3.path];
    const trio = new Trio(context);
    await fork(trio, (n) => trio.startPiloted(n, [], n === 0 ? undefined : released));
    await shows(trio, { 0: "PEER_HELD", 2: "EARLIER_CONFLICT" }, /m2 at .* is held/);
    await sets(trio, "keelson_autopilot_conflict");
    // Only a hold that was read from the file is lifted at the start. This release then imposes it again.
    await trio.stop(2, "SIGKILL");
    await succeeds(trio, "resolve", "--data-dir", trio.directory(2), "--keep");
    trio.startPiloted(2);
    await trio.process(2).logs("an operator has lifted the hold");
    await shows(trio, { 0: "PEER_HELD", 1: "EARLIER_CONFLICT", 2: "HELD_FORKED" }, /m2 at .* is held/);
    for (const n of ALL) await trio.stop(n, "SIGKILL");
    trio.startPiloted(2, [], released);
    await trio.waitsFor(2, /conflict: m2 at .* is held at revision .* --discard/);
  },
};

export const historiesKept: Case = {
  name: "histories_kept",
  about: "after a founder from before the growth has served alone, `resolve --keep` makes the held members serve",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const [sizeFile, founder] = ["size", "founder"].map((name) => join(context.directory, name));
    const start = (n: number) => trio.startPiloted(n, ["--cluster-size-file", sizeFile]);
    writeFileSync(sizeFile, "1");
    ALL.forEach(start);
    await trio.put("old");
    await trio.stop(0, "SIGTERM");
    trio.copy(trio.directory(0), founder);
    start(0);
    writeFileSync(sizeFile, "3");
    await trio.voters("m0,m1,m2");
    for (const n of [1, 2]) await trio.put("new", n);

    for (const n of ALL) await trio.stop(n, "SIGKILL");
    trio.copy(founder, trio.directory(0));
    start(0);
    await trio.put("alone");
    [1, 2].forEach(start);
    for (const n of [1, 2]) await trio.waitsFor(n, /has forked from the cluster that serves/);
    await trio.stop(0, "SIGTERM");
    for (const n of [1, 2]) await succeeds(trio, "resolve", "--data-dir", trio.directory(n), "--keep");
    await trio.hasKey(1, "new");
  },
};

export const historiesEtcdutl: Case = {
  name: "histories_etcdutl",
  about: "a restore by etcdutl serves, although the backup holds an earlier restore with the same IDs and more entries",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const [store, snapshot] = ["store", "snapshot.db"].map((name) => join(context.directory, name));
    const [from, url] = [`file://${store}`, `http://${trio.address(0)}`];
    const start = () =>
      trio.start(0, ["--cluster-peers", trio.address(0), ...SINGLE, "--backup-to", from, "--backup-interval", "200ms"]);
    const restore = [
      ...["snapshot", "restore", snapshot, "--data-dir", trio.directory(0), "--name", "m0"],
      ...["--initial-cluster", `m0=${url}`, "--initial-advertise-peer-urls", url],
    ];
    const restoreWith = async (tool: () => Promise<unknown>) => {
      await trio.stop(0, "SIGTERM");
      rmSync(trio.directory(0), { recursive: true });
      await tool();
      start();
      await trio.hasKey(0, "saved");
    };
    mkdirSync(store);
    start();
    await trio.put("saved");
    for (let count = 1; count <= 2; count++) {
      await succeeds(trio, "snapshot", "save", snapshot, "--endpoints", trio.endpoint(0));
      await restoreWith(() => succeeds(trio, ...restore));
    }
    await trio.put("later");
    await restoreWith(() => executeOrThrow(programPath("etcdutl"), restore));
  },
};

export const historiesTakenOver: Case = {
  name: "histories_taken_over",
  about: "--restore-if-empty restores the cluster that was made from a snapshot of one that etcd had founded",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context),
      [backup, file] = ["backup", "snapshot.db"].map((name) => join(context.directory, name));
    const peer = `http://${trio.address(0)}`, client = `http://${trio.endpoint(0)}`;
    const identity = ["--initial-cluster", `m0=${peer}`, "--initial-advertise-peer-urls", peer];
    const serves = async (value: string) => {
      trio.start(0, [
        ...["--cluster-peers", trio.address(0), ...SINGLE, "--restore-if-empty"],
        ...["--backup-to", `file://${backup}`, "--backup-interval", "1s"],
      ]);
      await trio.hasKey(0, value);
      await until(
        async () => /^keelson_backup_restorable_timestamp_seconds [1-9]/m.test(await trio.page(0, "/metrics")),
        "a backup",
        BY_COMMAND,
      );
    };
    const wipe = async () => {
      await trio.stop(0, "SIGTERM");
      rmSync(trio.directory(0), { recursive: true });
    };
    mkdirSync(backup);
    const urls = ["--listen-peer-urls", peer, "--listen-client-urls", client, "--advertise-client-urls", client];
    trio.start(0, [...identity, ...urls], [programPath("server")]);
    await trio.put("old");
    await trio.stop(0, "SIGTERM");
    await serves("old");
    await succeeds(trio, "snapshot", "save", file, "--endpoints", trio.endpoint(0));
    await wipe();
    const target = ["--name", "m0", "--data-dir", trio.directory(0), "--initial-cluster-token", "second"];
    await succeeds(trio, "snapshot", "restore", file, ...identity, ...target);
    await serves("old");
    await trio.put("new");
    await wipe();
    const { timelines } = JSON.parse(
      await succeeds(trio, "backup", "list", "--for-parent", "--from", `file://${backup}`),
    );
    assert.deepEqual(timelines.map(({ memberIds }: { memberIds: string[] }) => memberIds.length), [1, 1]);
    await serves("new");
  },
};

export const historiesLateNetwork: Case = {
  name: "histories_late_network",
  about: "reverted disks elect no leader if their peers and the backup become reachable only after their start",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const store = join(context.directory, "store"), from = `file://${store}`;
    const start = (n: number) => trio.startPiloted(n, ["--backup-to", from, "--backup-interval", "200ms"]);
    const stopAll = () => Promise.all(ALL.map((n) => trio.stop(n, "SIGTERM")));
    mkdirSync(store);
    ALL.forEach(start);
    const old = await trio.put("old");
    for (const n of ALL) await trio.hasKey(n, "old");
    await stopAll();
    for (const n of ALL) trio.copy(trio.directory(n), `${trio.directory(n)}-image`);
    ALL.forEach(start);
    const paid = await trio.put("paid");
    await until(
      async () => (await trio.keelson("backup", "list", "--from", from)).stdout.includes(`to ${paid} `),
      "the backup has the write",
      BY_COMMAND,
    );
    await stopAll();

    // Each member starts while the backup cannot be read and no peer responds.
    const marker = join(store, "archive.json");
    renameSync(marker, `${store}-marker`);
    writeFileSync(marker, JSON.stringify({ format: 99 }));
    for (const n of [0, 1]) {
      trio.copy(`${trio.directory(n)}-image`, trio.directory(n));
      rmSync(`${trio.directory(n)}.log`);
      start(n);
      await trio.process(n).logs("starting initial election tick advance");
      trio.process(n).signal("SIGSTOP");
    }
    renameSync(`${store}-marker`, marker);
    for (const n of [0, 1]) trio.process(n).signal("SIGCONT");
    const reason = new RegExp(`elect no leader at revision ${old}.*the backup has, up to revision ${paid}`);
    for (const n of [0, 1]) await trio.waitsFor(n, reason);
    start(2);
    await trio.hasKey(0, "paid");
  },
};

export const historiesWalVolume: Case = {
  name: "histories_wal_volume",
  about: "a member of a cluster heals when its WAL volume fails to mount, and again when that returns",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const volume = join(context.directory, "volume");
    const start = (n: number) => trio.startPiloted(n, n === 2 ? ["--wal-dir", join(volume, "wal")] : []);
    ALL.forEach(start);
    await trio.put();
    const unmount = () => renameSync(volume, `${volume}-unmounted`);
    for (const change of [unmount, () => trio.copy(`${volume}-unmounted`, volume)]) {
      const before = await trio.voters("m0,m1,m2");
      await trio.stop(2, "SIGTERM");
      change();
      start(2);
      await trio.voters("m0,m1,m2", before.m2);
      await trio.hasKey(2);
    }
  },
};

export const historiesSingle: Case = {
  name: "histories_single",
  about: "a single member waits for its WAL volume; --restore-from makes a copy that has one too, and its own backup",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const pathOf = (name: string, n: number) => join(context.directory, `${name}${n}`);
    const storeOf = (n: number) => `file://${pathOf("store", n)}`;
    const start = (n: number, ...flags: string[]) =>
      trio.start(n, [
        ...["--cluster-peers", trio.address(n), ...SINGLE, "--wal-dir", join(pathOf("volume", n), "wal")],
        ...["--backup-to", storeOf(n), "--backup-interval", "200ms", ...flags],
      ]);
    const list = async (n: number) => (await trio.keelson("backup", "list", "--from", storeOf(n))).stdout;
    for (const n of [0, 1]) mkdirSync(pathOf("store", n));
    start(0);
    const production = await trio.put("production");
    await until(async () => (await list(0)).includes(`to ${production} `), "production has a backup", BY_COMMAND);
    await trio.stop(0, "SIGTERM");
    renameSync(pathOf("volume", 0), pathOf("unmounted", 0));
    start(0);
    await trio.waitsFor(0, /the WAL is missing/);
    renameSync(pathOf("unmounted", 0), pathOf("volume", 0));
    await trio.hasKey(0, "production");

    start(1, "--restore-from", storeOf(0));
    await trio.hasKey(1, "production");
    const staging = await trio.put("staging", 1);
    assert.ok(staging > production + 1_000_000, "the restore has raised the revision");
    await until(async () => (await list(1)).includes(`to ${staging} `), "the copy has its own backup", BY_COMMAND);
    assert.equal((await list(0)).match(/^cluster/gm)!.length, 1);
  },
};
