/** Disks that come back from the past, mostly to members with --cluster-peers. */

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { builtCheckoutOf } from "../../drill/site/programs.ts";
import { until } from "../../harness/until.ts";
import { execute, executeOrThrow, type Execution } from "../../processes/execute.ts";
import { Trio } from "../cluster/trio.ts";
import type { Case } from "../context.ts";
import { programPath } from "../tools.ts";

const ALL = [0, 1, 2];
const NIGHTLY = "restarts members many times";
const SINGLE = ["--cluster-size", "1"];

async function succeeds(trio: Trio, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await trio.keelson(...words);
  assert.equal(code, 0, stderr);
  return stdout;
}

function hasSetAside(trio: Trio, n: number): boolean {
  return readdirSync(trio.directory(n)).some((name) => name.startsWith("removed-"));
}

function status(trio: Trio): Promise<Execution> {
  return trio.keelson("status", "--endpoints", ALL.map((n) => trio.endpoint(n)).join());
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

export const historiesStatic: Case = {
  name: "histories_static",
  about: "with etcd's flags, `status` and a metric show a fork until the forked member is removed",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    await fork(trio, (n) => trio.startStatic(n));
    await until(async () => /^keelson_forked_peers 1$/m.test(await trio.page(0, "/metrics")), "m0 reports it");
    const { code, stdout } = await status(trio);
    assert.equal(code, 1, stdout);
    assert.match(stdout, /^Unhealthy: the logs of members have forked/);
    assert.match(
      stdout,
      /forked from that of m2 at http.*revision \d+.*revision \d+\n.*member remove.*recover.*--archive/,
    );
    await trio.hasKey(0, "other");

    const { m2 } = await trio.voters("m0,m1,m2");
    await trio.stop(2, "SIGKILL");
    await until(async () => (await trio.etcdctl(0, "member", "remove", m2)).code === 0, "m2 is removed");
    assert.equal((await status(trio)).code, 0);
  },
};

export const historiesMixed: Case = {
  name: "histories_mixed",
  about: "`status` of this release and of 0.3.0 see the conditions of both, and of etcd; each reads the other's hold",
  nightly: NIGHTLY,
  async run(context) {
    const released = [join(builtCheckoutOf("0a9b5ff9"), "dist", "keelson")];
    /** Waits until both commands fail, and these members have these codes. The first endpoint is the oldest program. */
    const shows = async (trio: Trio, codes: Record<number, string>, text: RegExp) => {
      const endpoints = ["--endpoints", [2, 1, 0].map((n) => trio.endpoint(n)).join()];
      await until(async () => {
        const { code, stdout } = await trio.keelson("status", "-w", "json", ...endpoints);
        const { members = [] } = JSON.parse(stdout || "{}");
        return code === 1 &&
          Object.entries(codes).every(([n, wanted]) =>
            members[n]?.conditions.some(({ code }: { code: string }) => code === wanted)
          );
      }, `status shows ${Object.values(codes)}`);
      const { code, stdout } = await execute(released[0], ["status", ...endpoints]);
      assert.equal(code, 1, stdout);
      assert.match(stdout, text);
    };
    const renew = async (trio: Trio) => {
      for (const n of ALL) await trio.stop(n, "SIGKILL");
      for (const n of ALL) rmSync(trio.directory(n), { recursive: true });
    };
    const trio = new Trio(context);
    const programs = [context.settings.subject.split(/\s+/), released, [programPath("server")]];
    for (const n of ALL) trio.startStatic(n, [...programs[n], "--quota-backend-bytes", "200000"]);
    await trio.put();
    await until(async () => (await trio.etcdctl(0, "put", "big", "x".repeat(100_000))).code !== 0, "the quota is full");
    await shows(trio, { 0: "ALARM_NOSPACE", 1: "ALARM_NOSPACE", 2: "ALARM_NOSPACE" }, /alarm NOSPACE/);

    await renew(trio);
    await fork(trio, (n) => trio.startStatic(n, n === 1 ? released : undefined));
    await shows(trio, { 0: "FORKED", 1: "FORKED", 2: "FORKED" }, /logs of members have forked/);

    await renew(trio);
    await fork(trio, (n) => trio.startPiloted(n, [], n === 1 ? released : undefined));
    await shows(trio, { 0: "PEER_HELD", 1: "EARLIER_CONFLICT", 2: "HELD_FORKED" }, /m2 at .* is held/);
    await trio.stop(2, "SIGKILL");
    trio.startPiloted(2, [], released);
    await shows(trio, { 0: "PEER_HELD", 2: "EARLIER_CONFLICT" }, /m2 at .* is held/);
    // This time 0.3.0 imposes the hold, and writes the file.
    await succeeds(trio, "resolve", "--data-dir", trio.directory(2), "--keep");
    await until(() => !readdirSync(join(trio.directory(2), "member")).includes("resolve-keep"), "m2 takes it");
    await trio.waitsFor(2, /is held/);
    for (const n of ALL) await trio.stop(n, "SIGKILL");
    trio.startPiloted(2);
    await trio.waitsFor(2, /conflict: m2 at .* is held at revision .* --discard/);
  },
};

export const historiesResolve: Case = {
  name: "histories_resolve",
  about: "`resolve` refuses bad input; a hold outlasts --keep beside a serving cluster, and 0.2.0; --discard ends it",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const resolve = (n: number, ...flags: string[]) => ["resolve", "--data-dir", trio.directory(n), ...flags];
    const held = /m2 at .* is held at revision/;
    await fork(trio, (n) => trio.startPiloted(n));
    await trio.waitsFor(2, held);
    for (
      const [words, message] of [
        [resolve(2), /either --discard or --keep/],
        [resolve(2, "--keep", "--discard"), /either --discard or --keep/],
        [resolve(0, "--discard"), /is not held/],
        [resolve(3, "--discard"), /there is no member in/],
        [["resolve", "--discard"], /data-dir/],
      ] as const
    ) {
      const { code, stderr } = await trio.keelson(...words);
      assert.notEqual(code, 0);
      assert.match(stderr, message);
    }

    await succeeds(trio, ...resolve(2, "--keep"));
    await until(() => !readdirSync(join(trio.directory(2), "member")).includes("resolve-keep"), "m2 takes it");
    await trio.waitsFor(2, held);
    await trio.hasKey(0, "other");

    for (const n of ALL) await trio.stop(n, "SIGTERM");
    trio.startPiloted(2, [], [join(builtCheckoutOf("39dba083"), "dist", "keelson")]);
    await trio.waitsFor(2, held);
    await trio.stop(2, "SIGKILL");

    // The last decision counts, at the next start.
    for (const flag of ["--keep", "--discard"]) await succeeds(trio, ...resolve(2, flag));
    assert.ok(!hasSetAside(trio, 2));
    for (const n of ALL) trio.startPiloted(n);
    await trio.hasKey(2, "other");
    assert.ok(hasSetAside(trio, 2));
    await until(async () => (await status(trio)).code === 0, "the conflict ends");
  },
};

export const historiesReplaced: Case = {
  name: "histories_replaced",
  about: "`status` reports no conflict while members are replaced, or while a replaced disk returns",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const old = join(context.directory, "old");
    for (const n of ALL) trio.startPiloted(n);
    await trio.put();
    const screens: string[] = [];
    let isOver = false;
    const watching = (async () => {
      while (!isOver) screens.push((await status(trio)).stdout);
    })();
    const replace = async (n: number, change: () => void): Promise<void> => {
      const before = await trio.voters("m0,m1,m2");
      await trio.stop(n, "SIGKILL");
      change();
      trio.startPiloted(n);
      await trio.voters("m0,m1,m2", before[`m${n}`]);
    };
    try {
      await replace(1, () => renameSync(trio.directory(1), old));
      await replace(0, () => rmSync(trio.directory(0), { recursive: true }));
      await replace(1, () => trio.copy(old, trio.directory(1)));
    } finally {
      isOver = true;
      await watching;
    }
    assert.deepEqual(screens.filter((screen) => screen.includes("conflict")), []);
    return `${screens.length} screens`;
  },
};

export const historiesRecover: Case = {
  name: "histories_recover",
  about: "after `recover` an old disk without later writes joins, and one with a later write is held",
  async run(context) {
    const trio = new Trio(context);
    for (const n of ALL) trio.startPiloted(n);
    await trio.put("before");
    for (const n of ALL) await trio.hasKey(n, "before");
    await trio.stop(0, "SIGTERM");
    await trio.stop(1, "SIGKILL");
    trio.copy(trio.directory(1), `${trio.directory(1)}-volume`);
    trio.startPiloted(1);
    await trio.put("unrecovered", 2);
    for (const n of [1, 2]) await trio.stop(n, "SIGKILL");
    trio.copy(`${trio.directory(1)}-volume`, trio.directory(1));

    await succeeds(trio, "recover", "--data-dir", trio.directory(0), "--yes");
    trio.startPiloted(0);
    await trio.put("after");
    for (const n of [1, 2]) trio.startPiloted(n);
    await trio.hasKey(1, "after");
    assert.ok(hasSetAside(trio, 1));
    await trio.waitsFor(2, /m2 at .* is held.* has replaced its cluster, and may lack its writes: m0/);
    const { code, stdout } = await status(trio);
    assert.equal(code, 1, stdout);
    assert.match(stdout, /^Unhealthy: two clusters[^]*delete nothing/);

    // It remembers, and so does not take over while the others are down.
    for (const n of ALL) await trio.stop(n, "SIGKILL");
    trio.startPiloted(2);
    await trio.waitsFor(2, /has replaced its cluster/);
    assert.ok(!hasSetAside(trio, 2));

    // The operator decides for its data, as the message advises.
    await trio.stop(2, "SIGKILL");
    await succeeds(trio, "recover", "--data-dir", trio.directory(2), "--yes");
    trio.startPiloted(2);
    await trio.hasKey(2, "unrecovered");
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
      await until(async () =>
        /^keelson_backup_restorable_timestamp_seconds [1-9]/m.test(await trio.page(0, "/metrics"))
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

export const historiesReverted: Case = {
  name: "histories_reverted",
  about:
    "a reverted follower and a founder from before the growth rejoin; after it has served alone, `resolve` decides",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const [sizeFile, founder, follower] = ["size", "founder", "follower"].map((name) => join(context.directory, name));
    const start = (n: number) => trio.startPiloted(n, ["--cluster-size-file", sizeFile, `--leader-priority=${n % 2}`]);
    writeFileSync(sizeFile, "1");
    ALL.forEach(start);
    await trio.put("old");
    await trio.stop(0, "SIGTERM");
    trio.copy(trio.directory(0), founder);
    start(0);
    writeFileSync(sizeFile, "3");
    await trio.voters("m0,m1,m2");
    await until(async () => /^etcd_server_is_leader 1$/m.test(await trio.page(1, "/metrics")), "m1 leads");

    await trio.stop(2, "SIGKILL");
    trio.copy(trio.directory(2), follower);
    start(2);
    await trio.put("new", 2);
    for (const [n, snapshot] of [[2, follower], [0, founder]] as const) {
      const before = await trio.voters("m0,m1,m2");
      await trio.stop(n, "SIGKILL");
      trio.copy(snapshot, trio.directory(n));
      start(n);
      let value = "";
      await until(async () => (value = (await trio.etcdctl(n, "get", "kept")).stdout) !== "", `m${n} serves`);
      assert.equal(value, "kept\nnew\n");
      await trio.voters("m0,m1,m2", before[`m${n}`]);
    }

    // With its peers out of reach it cannot know better.
    for (const n of ALL) await trio.stop(n, "SIGKILL");
    trio.copy(founder, trio.directory(0));
    start(0);
    await trio.put("alone");
    [1, 2].forEach(start);
    for (const n of [1, 2]) await trio.waitsFor(n, /has forked from the cluster that serves/);
    await until(async () => /^keelson_autopilot_conflict 1$/m.test(await trio.page(0, "/metrics")), "m0 reports it");
    await trio.hasKey(0, "alone");
    await trio.stop(0, "SIGTERM");
    for (const n of [1, 2]) await succeeds(trio, "resolve", "--data-dir", trio.directory(n), "--keep");
    await trio.hasKey(1, "new");
    start(0);
    await trio.waitsFor(0, /has forked from the cluster that serves/);
    assert.ok(!hasSetAside(trio, 0));
  },
};

export const historiesForked: Case = {
  name: "histories_forked",
  about: "an intact disk is held beside a reverted quorum; `recover --archive` keeps it, and reuses no revision",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const store = join(context.directory, "store"), from = `file://${store}`;
    const start = (n: number) => trio.startPiloted(n, ["--backup-to", from, "--backup-interval", "200ms"]);
    const isArchived = async (revision: number) =>
      (await trio.keelson("backup", "list", "--from", from)).stdout.includes(`to ${revision} `);
    const revert = async () => {
      for (const n of ALL) await trio.stop(n, "SIGTERM");
      for (const n of [0, 1]) trio.copy(`${trio.directory(n)}-image`, trio.directory(n));
    };
    mkdirSync(store);
    ALL.forEach(start);
    await trio.put("old");
    for (const n of ALL) await trio.stop(n, "SIGTERM");
    for (const n of [0, 1]) trio.copy(trio.directory(n), `${trio.directory(n)}-image`);
    ALL.forEach(start);
    await trio.put("paid", 2);
    await until(() => isArchived(3), "the backup has the write");

    // The backup is a floor, and the intact disk then leads.
    await revert();
    [0, 1].forEach(start);
    await trio.waitsFor(0, /elect no leader at revision 2.*the backup has, up to revision 3.*recover .*--archive/);
    start(2);
    await trio.hasKey(0, "paid");

    // Without a witness they fork.
    await revert();
    renameSync(store, `${store}-away`);
    [0, 1].forEach(start);
    for (let count = 0; count < 5; count++) await trio.put("other");
    renameSync(`${store}-away`, store);
    await until(() => isArchived(7), "the backup has the fork");
    start(2);
    await trio.waitsFor(2, /m2 at .* is held at revision 3.*revision 7/);
    const { code, stdout } = await trio.keelson("status", "--endpoints", trio.endpoint(0));
    assert.equal(code, 1, stdout);
    assert.match(stdout, /resolve .*--discard[^]*recover .*--archive/);

    for (const n of ALL) await trio.stop(n, "SIGTERM");
    const said = await succeeds(trio, "recover", "--data-dir", trio.directory(2), "--archive", from, "--yes");
    assert.match(said, /at revision 1000007/);
    start(2);
    await trio.hasKey(2, "paid");
    [0, 1].forEach(start);
    for (const n of [0, 1]) await trio.waitsFor(n, /may lack its writes/);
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
    await trio.put("old");
    for (const n of ALL) await trio.hasKey(n, "old");
    await stopAll();
    for (const n of ALL) trio.copy(trio.directory(n), `${trio.directory(n)}-image`);
    ALL.forEach(start);
    await trio.put("paid");
    await until(
      async () => (await trio.keelson("backup", "list", "--from", from)).stdout.includes("to 3 "),
      "the backup has the write",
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
    for (const n of [0, 1]) await trio.waitsFor(n, /elect no leader at revision 2.*the backup has, up to revision 3/);
    start(2);
    await trio.hasKey(0, "paid");
  },
};

export const historiesCopy: Case = {
  name: "histories_copy",
  about: "--restore-from starts a copy that never writes to the backup, and waits while that holds none",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const [production, staging] = ["production", "staging"].map((name) => join(context.directory, name));
    const start = (n: number, store: string, ...flags: string[]) =>
      trio.start(n, [
        ...["--cluster-peers", trio.address(n), ...SINGLE, "--restore-if-empty"],
        ...["--backup-to", `file://${store}`, "--backup-interval", "200ms", ...flags],
      ]);
    const startCopy = () => start(1, staging, "--restore-from", `file://${production}`);
    const list = async (store: string) => (await trio.keelson("backup", "list", "--from", `file://${store}`)).stdout;
    for (const store of [production, staging]) mkdirSync(store);
    startCopy();
    await trio.waitsFor(1, /--restore-from: .* holds no backup/);
    await trio.stop(1, "SIGTERM");
    start(0, production);
    await trio.put("production");
    await until(async () => (await list(production)).includes("to 2 "), "production has a backup");

    startCopy();
    await trio.hasKey(1, "production");
    await trio.put("staging", 1);
    await until(async () => (await list(staging)).includes("to 1000003 "), "the copy has its own backup");
    assert.equal((await list(production)).match(/^cluster/gm)!.length, 1);
    await trio.stop(1, "SIGKILL");
    rmSync(trio.directory(1), { recursive: true });
    startCopy();
    await trio.hasKey(1, "staging");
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
  about: "a single member waits for its WAL volume, notices a reverted disk by its backup, and reuses no revision",
  nightly: NIGHTLY,
  async run(context) {
    const trio = new Trio(context);
    const [store, volume, past] = ["store", "volume", "past"].map((name) => join(context.directory, name));
    const [data, wal, from] = [trio.directory(0), join(volume, "wal"), `file://${store}`];
    const start = (...flags: string[]) =>
      trio.start(0, [
        ...["--cluster-peers", trio.address(0), ...SINGLE, "--wal-dir", wal],
        ...["--backup-to", from, "--backup-interval", "200ms", ...flags],
      ]);
    /** Returns the revision, once the backup has it. */
    const put = async (value: string): Promise<number> => {
      await trio.put(value);
      const { revision } = JSON.parse((await trio.etcdctl(0, "get", "kept", "-w", "json")).stdout).header;
      await until(async () =>
        (await trio.keelson("backup", "list", "--from", from)).stdout.includes(`to ${revision} `)
      );
      return revision;
    };
    mkdirSync(store);
    start();
    await put("first");
    await trio.stop(0, "SIGTERM");
    trio.copy(data, join(past, "data"));
    renameSync(volume, `${volume}-unmounted`);
    trio.copy(`${volume}-unmounted`, join(past, "volume"));
    start();
    await trio.waitsFor(0, /the WAL is missing/);
    renameSync(`${volume}-unmounted`, volume);
    await trio.hasKey(0, "first");
    await put("second");

    const revert = async () => {
      await trio.stop(0, "SIGKILL");
      trio.copy(join(past, "data"), data);
      trio.copy(join(past, "volume"), volume);
      start();
    };
    await revert();
    await trio.waitsFor(0, /its disk has lost entries that the backup has.*recover .*--wal-dir .*--archive file:/);
    await trio.stop(0, "SIGKILL");
    await succeeds(trio, "recover", "--data-dir", data, "--wal-dir", wal, "--archive", from, "--yes");
    start();
    await trio.hasKey(0, "second");
    const highest = await put("third");
    await revert();
    await trio.waitsFor(0, /the backup .* has replaced it/);

    const [, firstCluster] = /^cluster (\w+)/.exec(await succeeds(trio, "backup", "list", "--from", from))!;
    const output = ["--cluster", firstCluster, "--output", join(past, "state.db")];
    const said = await succeeds(trio, "backup", "restore", "--from", from, ...output);
    assert.ok(Number(/continues at revision (\d+)/.exec(said)![1]) > highest + 999_999, said);

    await trio.stop(0, "SIGKILL");
    for (const path of [data, volume]) rmSync(path, { recursive: true });
    start("--restore-if-empty");
    await trio.hasKey(0, "third");
  },
};
