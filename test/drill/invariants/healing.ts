/**
 * Invariant 3: a minute after the last fault every member serves, or `status` says why not. Only an old disk that returns
 * may need a person, who then follows the advice. `status` never calls a cluster healthy that is not.
 */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { delay } from "../../harness/until.ts";
import type { Life } from "../life.ts";
import { Deadline } from "../patience.ts";
import type { Machine } from "../site/machine.ts";
import type { View } from "../workload.ts";

const HEAL_MS = 60_000;
const POLL_MS = 500;
/** This many starts take longer than any fault that is still in progress. */
const EXITS_MAX = 10;
const EXITS = "exits at every start";
const HEALTHY = /^Healthy/m;
const PROBLEM = /^problem/m;
/** What members and `recover` keep for the operator to delete. */
const LEFTOVER = /^removed-|lost-\d/;

/** What keeps the cluster from being whole, or undefined. */
export function defectOf(names: readonly string[], views: readonly View[]): string | undefined {
  for (const name of names) {
    const view = views.find((view) => view.name === name);
    if (view === undefined) return `${name} does not run`;
    if (view.error !== undefined) return `${name} does not serve: ${view.error}`;
    if (view.learners > 0 || [...view.voters].sort().join() !== [...names].sort().join()) {
      return `${name} has the voters ${view.voters.join(", ")} and ${view.learners} learners`;
    }
  }
  return clusterIdsOf(views).length > 1 ? "two clusters serve" : undefined;
}

function clusterIdsOf(views: readonly View[]): string[] {
  return [...new Set(views.filter(({ error }) => error === undefined).map(({ clusterId }) => clusterId))];
}

/** Polls until the cluster is whole, or for `ms` on an idle machine. */
export async function observe(life: Life, ms: number): Promise<{ views: View[]; defect: string | undefined }> {
  const { members } = life.site;
  const exitCounts = new Map(members.map((machine) => [machine, machine.exits.length]));
  for (const deadline = new Deadline(ms);; await delay(POLL_MS)) {
    const failing = members.find((machine) => machine.exits.length - (exitCounts.get(machine) ?? 0) >= EXITS_MAX);
    if (failing !== undefined) return { views: [], defect: `${failing.name} ${EXITS}: ${failing.exits.at(-1)}` };
    const views = await life.workload.order("survey", {});
    const defect = defectOf(life.site.members.map(({ name }) => name), views);
    if (clusterIdsOf(views).length > 1) {
      const text = views.map(({ name, error, clusterId }) => `${name}: ${error ?? clusterId}`).join("; ");
      life.story.violate(1, "two clusters serve", text);
      await explain(life, "two clusters serve");
      life.story.abort(1, "two clusters serve", text);
    }
    life.story.endIfDataIsLost();
    if (defect === undefined || deadline.isOver) return { views, defect };
  }
}

/** Waits until the cluster is whole. */
export async function heal(life: Life): Promise<void> {
  const emptied = [...life.emptied];
  const { views, defect } = await observe(life, HEAL_MS);
  if (defect !== undefined) {
    await explain(life, defect);
    life.story.abort(3, defect.includes(EXITS) ? `a member ${EXITS}` : "the cluster does not heal", defect);
  }
  life.clusterId = clusterIdsOf(views)[0]!;
  for (const machine of emptied) life.emptied.delete(machine);
  if (views.some(({ alarms }) => alarms.some((alarm) => alarm.includes("NOSPACE")))) await clearAlarm(life);
  for (const { name, alarms } of views) {
    if (alarms.some((alarm) => alarm.includes("CORRUPT"))) life.story.violate(1, "CORRUPT is raised", name);
  }
  for (const machine of [...life.site.members]) await machine.exclusively(() => removeLeftovers(life, machine));
}

function removeLeftovers({ story }: Life, { disk, label, isRunning }: Machine): void {
  // A command may be using the member's files.
  if (!isRunning) return;
  for (const { path } of disk.volumes) {
    for (const name of readdirSync(path).filter((name) => LEFTOVER.test(name))) {
      story.command(label, `rm -r ${name}`);
      rmSync(join(path, name), { recursive: true, force: true });
    }
  }
}

/** Asks `status` and `doctor` about a cluster with this defect, and returns the output of `status`. */
export async function explain(life: Life, defect: string): Promise<string> {
  const { code, text } = await life.operator.run(["status"]);
  const doctor = await life.operator.run(["doctor", "--data-dir=/scratch"], { isQuiet: true });
  const views = await life.workload.order("survey", {});
  // It may have healed meanwhile.
  if (defectOf(life.site.members.map(({ name }) => name), views) === undefined) return text;
  if (HEALTHY.test(text)) life.story.violate(3, "status calls a broken cluster healthy", defect);
  else if (code === 0 && !PROBLEM.test(text)) life.story.violate(3, "status names no problem", defect);
  else if (doctor.code === 0) life.story.violate(3, "doctor finds no problem in a broken cluster", defect);
  return text;
}

/**
 * Follows the advice for NOSPACE. The workload has already reported the alarm as a violation, unless a disk was full.
 */
async function clearAlarm({ workload, operator, story }: Life): Promise<void> {
  await workload.during("holdAll", 0, async () => {
    story.command("operator", `keelson compaction --physical ${await workload.order("compact", {})}`);
    await operator.insist(["alarm", "disarm"]);
  });
}
