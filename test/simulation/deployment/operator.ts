/**
 * An operator who does what `status` advises, and nothing else. Where the advice offers a choice, the seed makes it. Each
 * row pairs the words that the operator looks for with what they do.
 */

import { KV, Maintenance } from "../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import { BULK_PREFIX, type Clients, prefixRange } from "./clients.ts";
import { isHeld } from "./conflict_check.ts";
import { scale } from "./events/membership.ts";
import type { Inspection } from "./inspection.ts";
import { DATA_DIRECTORY } from "./machine.ts";
import { bestSurvivor, discardHeld, keepHeld, moveAway, recover, restore, whileStopped } from "./procedures.ts";
import type { Site } from "./site.ts";

interface Situation {
  readonly site: Site;
  readonly clients: Clients;
  readonly inspection: Inspection;
}

export interface Remedy {
  readonly name: string;
  readonly words: RegExp;
  /** "data": it may give up writes, which only a conflict or a lost quorum justifies. "stranger": another cluster's disk. */
  readonly concerns: "data" | "stranger" | "capacity";
  follow(situation: Situation): Promise<void> | void;
}

const STRANGERS = /ignoring (.*) at --cluster-peers: it belongs to another cluster/;
const COPY = /the data directory of (\S+) is a copy of another member's: empty it/;
const NOT_OWNED = /([\w.-]+): stores no backup, because.*keelson backup adopt/;
const MISNAMED = /is listed as \S+: restart ([\w.-]+)/;

const REMEDIES: readonly Remedy[] = [
  { name: "resolve a conflict", words: /conflict/, concerns: "data", follow: resolveConflict },
  { name: "empty a stranger", words: STRANGERS, concerns: "stranger", follow: emptyNamed(STRANGERS) },
  { name: "empty a copy", words: COPY, concerns: "data", follow: emptyNamed(COPY) },
  { name: "restart a member", words: MISNAMED, concerns: "stranger", follow: restartMisnamed },
  {
    name: "finish shrinking",
    words: /correct the size/,
    concerns: "data",
    follow: ({ site }) => scale(site, site.size),
  },
  { name: "enlarge the volume", words: /enlarge (?:the volume|it)/, concerns: "capacity", follow: enlargeVolumes },
  {
    name: "raise the memory limit",
    words: /raise (?:the|its) memory limit/,
    concerns: "capacity",
    follow: raiseMemoryLimits,
  },
  { name: "delete and compact", words: /\bcompact/, concerns: "capacity", follow: deleteAndCompact },
  { name: "adopt the backup", words: NOT_OWNED, concerns: "data", follow: adoptBackup },
  { name: "recover", words: /\brecover\b|\brestore\b/, concerns: "data", follow: replaceCluster },
  // The member's log says why it does not start.
  { name: "read the log", words: /check its log|no member is listening/, concerns: "capacity", follow: giveSpace },
];

/** The remedies that the advice names. */
export function remediesIn(advice: string): Remedy[] {
  return REMEDIES.filter(({ words }) => words.test(advice));
}

/** Empties the disks of the members that the first group of `words` lists. */
function emptyNamed(words: RegExp): Remedy["follow"] {
  return ({ site, inspection }) => {
    const names = words.exec(inspection.advice)![1].split(", ");
    const named = site.running.filter(({ name }) => names.includes(name));
    return whileStopped(named, () => Promise.resolve(named.forEach((machine) => moveAway(site, machine))));
  };
}

function restartMisnamed({ site, inspection }: Situation): Promise<void> {
  const named = site.running.filter(({ name }) => name === MISNAMED.exec(inspection.advice)![1]);
  return whileStopped(named, () => Promise.resolve());
}

async function adoptBackup({ site, inspection }: Situation): Promise<void> {
  const machine = site.running.find(({ name }) => name === NOT_OWNED.exec(inspection.advice)![1])!;
  const { code, stderr } = await machine.run(["backup", "adopt", "--data-dir", DATA_DIRECTORY]);
  if (code !== 0) site.fail("advice", `backup adopt fails on ${machine.name}: ${stderr}`);
}

function enlargeVolumes({ site }: Situation): void {
  for (const { computer } of site.running) computer.resizeVolume(computer.volumeSize + 3_000_000, 0);
}

function raiseMemoryLimits({ site }: Situation): void {
  const limit = 2 * Math.max(...site.running.map(({ computer }) => computer.memoryLimit));
  for (const { computer } of site.running) computer.memoryLimit = limit;
}

function giveSpace(situation: Situation): void {
  enlargeVolumes(situation);
  raiseMemoryLimits(situation);
}

async function deleteAndCompact({ site }: Situation): Promise<void> {
  for (const machine of site.running) {
    if (site.setup.bulk?.isHeavy) await site.call(machine, KV.deleteRange, prefixRange(BULK_PREFIX), 10_000);
    const status = await site.call(machine, Maintenance.status, {});
    if (status instanceof EtcdError) continue;
    await site.run(["compaction", `${status.header!.revision}`, "--endpoints", machine.endpoint]);
    await site.run(["alarm", "disarm", "--endpoints", machine.endpoint]);
    return;
  }
}

/** Keeps the data of the largest group that serves, or else that of a member that does not. */
async function resolveConflict(situation: Situation): Promise<void> {
  const { site, inspection: { advice } } = situation;
  const [serving = []] = await situation.clients.servingGroups();
  const others = site.running.filter((machine) => !serving.includes(machine) && machine.hasData);
  if (serving.length === 0) return await replaceCluster(situation);
  if (others.length > 0 && site.random.chance(0.2)) {
    const kept = site.random.pick(others);
    const isRecovered = await whileStopped(site.running, async () => {
      const isRestored = new RegExp(`give up the data of ${kept.name},.*run there: [^,]*--keep`).test(advice);
      if (!await (isRestored ? keepHeld(site, kept) : recover(site, kept, false))) return false;
      for (const machine of site.running) if (machine !== kept) moveAway(site, machine);
      return true;
    });
    if (isRecovered) return;
  }
  await Promise.all(others.map(async (machine) => {
    if (isHeld(machine, advice) && site.random.chance(0.7)) await discardHeld(site, machine);
    else await whileStopped([machine], () => Promise.resolve(moveAway(site, machine)));
  }));
}

/** The rows of docs/disaster-recovery.md: the best survivor, else the backup, else a new cluster. */
function replaceCluster(situation: Situation): Promise<void> {
  const { site } = situation;
  const { running, episode } = site;
  const isSecondAttempt = episode.hadOperatorRecovery;
  episode.hadOperatorRecovery = true;
  return whileStopped(running, async () => {
    const survivor = await bestSurvivor(site);
    if (survivor !== undefined && await recover(site, survivor)) {
      if (isSecondAttempt) { for (const machine of running) if (machine !== survivor) moveAway(site, machine); }
      return;
    }
    // An only voter needs no recovery: it serves once the others are gone.
    const withData = running.filter(({ hasData }) => hasData);
    const kept = withData.length > 1 && !isSecondAttempt ? site.random.pick(withData) : undefined;
    for (const machine of running) {
      if (machine.hasData && machine !== kept) moveAway(site, machine);
      else if (machine !== kept) site.replaceVolume(machine);
    }
    if (kept === undefined && site.setup.features.has("backup")) await restoreOrGiveUp(situation);
    episode.hadReplacement = true;
  });
}

async function restoreOrGiveUp(situation: Situation): Promise<void> {
  const { site } = situation;
  if (await restore(site, site.running[0], "backup")) return;
  // The command may have asked for space.
  giveSpace(situation);
  if (await restore(site, site.running[0], "backup")) return;
  site.tell(() => "the operator gives up the backup");
  // A copy with the same URL would become the owner of the empty backup.
  site.staging?.disable();
  site.cloud.objects.clear();
}
