/**
 * Events in which the cluster is lost, and a command creates a new one. The new cluster must have the state that the
 * command has reported (invariants 1 and 4).
 */
import { readdirSync, rmSync } from "node:fs";
import { basename } from "node:path";
import { expectedFailureOf } from "../../harness/known_faults.ts";
import { delay } from "../../harness/until.ts";
import type { Random } from "../../robustness/context.ts";
import { BACKUP_URL } from "../../robustness/pods/deployment.ts";
import { pick } from "../choices.ts";
import { heal } from "../invariants/healing.ts";
import type { Life } from "../life.ts";
import { Deadline } from "../patience.ts";
import { urlOf, WAL_DIRECTORY } from "../site/flags.ts";
import type { Machine } from "../site/machine.ts";
import { type Event, maybeInterruption, type Result } from "./event.ts";
import { withoutGuests } from "./guests.ts";
import { emptyDisk, join } from "./membership.ts";

const COMMAND_MS = 500;
const AGE_MS_MAX = 3000;
const BACKUP_MS = 60_000;
const POLL_MS = 1000;
const NO_BACKUP = /no backup/;
const BUMP = 1_000_000_000;
const SNAPSHOT = "/scratch/snapshot.db";

function disaster(life: Life, action: () => Result): Result {
  return withoutGuests(life, ["machines", "data", "membership"], action);
}

/**
 * Stops all members. `rebuild` creates a new cluster on the first member's disk, and returns the revision of its state.
 * The others then join with empty disks. Unless an older state was requested, the cluster must have the last verified
 * data.
 */
async function replaceCluster(
  life: Life,
  rebuild: (first: Machine) => Promise<number>,
  isOlder = false,
): Promise<void> {
  const verified = life.marks.findLast(({ clusterId }) => clusterId === life.clusterId)?.revision ?? 0;
  const { site, workload, registers } = life;
  const [first, ...others] = site.members as [Machine, ...Machine[]];
  life.application.abandon();
  await registers.judge();
  for (const machine of site.members) life.emptied.add(machine);
  await Promise.all(site.machines.map((machine) => machine.shutDown()));
  life.replaced.push(others.map((machine) => ({ machine, disk: machine.disk })));
  await workload.during("holdAll", 0, async () => {
    const revision = await rebuild(first);
    if (life.hasLocks && !isOlder && revision < verified) {
      life.story.abort(1, "a restore drops verified writes", `it ends at revision ${revision}, before ${verified}`);
    }
    await workload.order("fork", { revision });
  });
  if (!site.isSelfManaging) first.clusterFlags = [site.initialClusterOf([first])];
  await first.start();
  if (!site.isSelfManaging) site.members.length = 1;
  for (const machine of others) {
    if (!site.isSelfManaging) {
      await heal(life);
      site.members.push(machine);
    }
    await emptyDisk(life, machine);
    await join(life, machine);
  }
  await heal(life);
  registers.start(site.members.length);
}

/** Runs a command on a machine, perhaps interrupted. A command that has failed must succeed when it is repeated. */
async function complete(life: Life, random: Random, machine: Machine, args: readonly string[]): Promise<string> {
  const all = [...args, "--data-dir=/data", ...machine.disk.wal === undefined ? [] : [`--wal-dir=${WAL_DIRECTORY}`]];
  const interruption = maybeInterruption(random, COMMAND_MS);
  const first = await life.operator.runOn(machine, all, { interruption });
  // Without locks, another event may have made the command fail.
  let last = first.code === 0 || (interruption === undefined && life.hasLocks)
    ? first
    : await life.operator.runOn(machine, all);
  if (interruption?.signal === "SIGKILL" && last.text.includes(`wal-dir "${WAL_DIRECTORY}" exists`)) {
    // No member has started, so of the manual's advice only the removal of the WAL is needed.
    life.story.comment(expectedFailureOf("A killed restore leaves its WAL"));
    rmSync(`${machine.disk.wal!.path}/${basename(WAL_DIRECTORY)}`, { recursive: true });
    last = await life.operator.runOn(machine, all);
  }
  // The interruption may have come after the work was done, or nearly so.
  if (last !== first && /not empty|an earlier run has made|Finished the recovery/.test(last.text)) return first.text;
  if (last.code !== 0) life.story.abort(4, `\`${args[0]} ${args[1]}\` cannot be completed`, last.text);
  return last.text;
}

function identityOf({ site, setup }: Life, machine: Machine): string[] {
  const peerUrl = urlOf(setup, machine.name, "peer");
  return [`--name=${machine.name}`, site.initialClusterOf([machine]), `--initial-advertise-peer-urls=${peerUrl}`];
}

function revisionIn(life: Life, text: string, pattern: RegExp): number {
  return Number(pattern.exec(text)?.[1] ?? life.story.abort(4, "a command does not say what it kept", text));
}

export const recover: Event = {
  name: "recover",
  isProcedure: true,
  needsPeers: () => true,
  weight: () => 2,
  run: (life, random) =>
    disaster(life, async () => {
      if (life.site.members.length < 3) return "skipped";
      await life.awaitWhole();
      // The survivor must have been a voter with data.
      if (life.emptied.has(life.site.members[0]!)) return "skipped";
      const archive = life.setup.features.has("backup") && random.below(2) === 0
        ? [`--archive=${BACKUP_URL}`]
        : ["--without-archive"];
      return await replaceCluster(life, async (survivor) => {
        const text = await complete(life, random, survivor, ["recover", "--yes", ...archive]);
        // A cluster that was recovered without the backup stores nothing in it until the operator says so.
        if (life.setup.features.has("backup") && archive.includes("--without-archive")) {
          await life.operator.runOn(survivor, ["backup", "adopt", "--data-dir=/data"]);
        }
        return revisionIn(life, text, /data ends at revision (\d+)/);
      });
    }),
};

const snapshotRestore: Event = {
  name: "snapshot restore",
  isProcedure: true,
  run: (life, random) =>
    disaster(life, async () => {
      const { operator, site, marks } = life;
      await life.awaitWhole();
      await operator.insist(["snapshot", "save", SNAPSHOT], undefined, { endpoints: [pick(random, site.members)] });
      const { text } = await operator.insist(["snapshot", "status", SNAPSHOT, "-w", "json"]);
      await delay(random.below(AGE_MS_MAX));
      return await replaceCluster(life, async (first) => {
        await emptyDisk(life, first);
        // The manual gives a cluster from a saved snapshot a new backup.
        const { backup } = site.deployment;
        for (const name of readdirSync(backup)) rmSync(`${backup}/${name}`, { recursive: true });
        const token = `--initial-cluster-token=restore-${marks.length}-${random.below(1_000_000)}`;
        const bump = [`--bump-revision=${BUMP}`, "--mark-compacted"];
        await complete(life, random, first, [
          "snapshot",
          "restore",
          SNAPSHOT,
          ...identityOf(life, first),
          token,
          ...bump,
        ]);
        return revisionIn(life, text, /"revision":(\d+)/);
      });
    }),
};

/** Restores the newest state, or one at which the data was verified, of this cluster or of an earlier one. */
const backupRestore: Event = {
  name: "backup restore",
  isProcedure: true,
  isPossible: ({ features }) => features.has("backup"),
  weight: () => 3,
  run: (life, random) =>
    disaster(life, async () => {
      await life.awaitWhole();
      const from = `--from=${BACKUP_URL}`;
      const periods = await untilBackedUp(life, life.clusterId);
      const marks = life.marks.filter(({ clusterId, revision }) =>
        periods.some((period) => period.clusterId === clusterId && period.from <= revision && revision <= period.to)
      );
      const mark = pick(random, [...marks, undefined]);
      const target = mark === undefined ? [] : [`--cluster=${mark.clusterId}`, `--to-revision=${mark.revision}`];
      return await replaceCluster(life, async (first) => {
        await emptyDisk(life, first);
        const args = ["backup", "restore", from, ...target];
        const { text: preview } = await life.operator.run([...args, "--dry-run"]);
        const text = await complete(life, random, first, [...args, ...identityOf(life, first)]);
        const revision = revisionIn(life, text + preview, /restored? revision (\d+)/i);
        if (mark !== undefined && revision !== mark.revision) life.story.abort(4, "another state is restored", text);
        return revision;
      }, mark !== undefined);
    }),
};

/** Returns the output of `backup list` once the backup includes the cluster's present state. */
async function untilBackedUp(life: Life, present: string): Promise<{ clusterId: string; from: number; to: number }[]> {
  const { revision } = await life.workload.order("dump", { tenant: 0, text: "/none/" });
  for (const deadline = new Deadline(BACKUP_MS);; await delay(POLL_MS)) {
    const { text } = await life.operator.run(["backup", "list", `--from=${BACKUP_URL}`], {
      isQuiet: true,
      mayFail: NO_BACKUP,
    });
    const periods = text.split(/^cluster /m).flatMap((section) =>
      [...section.matchAll(/revision (\d+) to (\d+)/g)].map(([, from, to]) => ({
        clusterId: /^0*(\w+)/.exec(section)![1]!,
        from: Number(from),
        to: Number(to),
      }))
    );
    if (periods.some(({ clusterId, to }) => clusterId === present && to >= revision)) return periods;
    if (deadline.isOver) life.story.abort(3, "a whole cluster has no backup", text);
  }
}

export const DISASTER_EVENTS: readonly Event[] = [recover, snapshotRestore, backupRestore];
