/**
 * A calm deployment whose disks are in conflict, before the operator acts. Who serves is found by requests, and what a disk
 * holds by its bytes, so the product's own view of the conflict is only compared with these.
 */

import type { Clients } from "./clients.ts";
import { separate } from "./events/faults.ts";
import { tokensOn } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import { whileStopped } from "./procedures.ts";
import type { Site } from "./site.ts";

/** Longer than any member waits for a silent peer. */
const ISOLATION_MS = 14_000;
const REUNION_MS = 6000;
const TICK_MS_MAX = 1000;

/** `advice` is what `status` says. */
export async function checkConflict(site: Site, clients: Clients, advice: string): Promise<void> {
  const { episode } = site;
  const groups = await clients.servingGroups();
  if (episode.hadClone) checkIdentities(site);
  const names = groups.map((group) => group.map(({ name }) => name).join("+")).join(" and ");
  if (groups.length > 1 && !site.excuses("two sides")) site.fail("fork", `${names} serve different data`);
  const held = site.running.filter((machine) => isHeld(machine, advice));
  const served = groups.length === 1 ? await clients.tokensServedBy(groups[0][0]) : undefined;
  for (const machine of site.running) {
    if (served === undefined || groups[0].includes(machine) || !machine.hasData) continue;
    const written = tokensOn(machine.computer.volume);
    const tokens = site.ledger.acknowledgedAmong(written);
    const lacking = tokens.find((token) => !served.has(token));
    const isRelated = tokens.some((token) => served.has(token));
    if (lacking !== undefined && isRelated && !held.includes(machine)) {
      site.fail("fork", `${machine.name} is not held, although ${names} lacks its write ${lacking}\n${advice}`);
    }
    const isReplaced = groups[0].includes(episode.recovered!);
    // A member cannot know whether the last writes in its log were acknowledged.
    if ([...written].every((token) => served.has(token)) && held.includes(machine) && isReplaced) {
      site.fail("harm", `${machine.name} is held, although ${names} has all its writes\n${advice}`);
    }
  }
  const waiting = site.running.filter((machine) =>
    held.includes(machine) || (machine === episode.restoredBeside && !groups.flat().includes(machine))
  );
  if (waiting.length > 0 && site.random.chance(0.7)) await checkHoldsLast(site, waiting);
}

export function isHeld({ name }: Pick<Machine, "name">, advice: string): boolean {
  return new RegExp(`${name} at \\S+ is held`).test(advice);
}

/** Two disks that take part under one member ID can vote twice in a term. */
function checkIdentities(site: Site): void {
  const active = site.running.filter((machine) => isTakingPart(site, machine));
  for (const twins of Map.groupBy(active, ({ process }) => process!.lastTick!.memberId).values()) {
    if (twins.length > 1) site.fail("fork", `${twins.map(({ name }) => name)} take part in Raft under one member ID`);
  }
}

/** The operator is late. Meanwhile the held members restart, and do not see the others. */
async function checkHoldsLast(site: Site, held: readonly Machine[]): Promise<void> {
  site.coverage.count("holds tested in isolation");
  const isolation = separate(site, [held], ISOLATION_MS);
  await whileStopped(held, () => Promise.resolve());
  await isolation;
  const active = held.find((machine) => isTakingPart(site, machine));
  if (active !== undefined) site.fail("fork", `${active.name} takes part in Raft once it has lost sight of the others`);
  await site.sleep(REUNION_MS);
}

function isTakingPart(site: Site, { process }: Machine): boolean {
  return site.nowMs - (process?.lastTick?.ms ?? -Infinity) < TICK_MS_MAX;
}
