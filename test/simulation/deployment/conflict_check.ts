/**
 * A calm deployment whose disks are in conflict, before the operator acts. Who serves is found by requests, and what a disk
 * holds by its bytes, so the product's own view of the conflict is only compared with these.
 */

import { Maintenance } from "../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import type { Clients } from "./clients.ts";
import { separate } from "./events/faults.ts";
import { tokensOn } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import { whileStopped } from "./procedures.ts";
import type { Site } from "./site.ts";

/** Longer than any member waits for a silent peer. */
const ISOLATION_MS = 14_000;
const REUNION_MS = 6000;

/** `advice` is what `status` says. */
export async function checkConflict(site: Site, clients: Clients, advice: string): Promise<void> {
  const { episode } = site, groups = await clients.servingGroups();
  await checkIdentities(site);
  const names = groups.map((group) => group.map(({ name }) => name).join("+")).join(" and ");
  if (groups.length > 1 && !episode.mayServeOnTwoSides) site.fail("fork", `${names} serve different data`);
  const held = site.running.filter((machine) => isHeld(machine, advice));
  const served = groups.length === 1 ? await clients.tokensServedBy(groups[0][0]) : undefined;
  for (const machine of site.running) {
    if (served === undefined || groups[0].includes(machine) || !machine.hasData) continue;
    const tokens = site.ledger.acknowledgedAmong(tokensOn(machine.computer.volume));
    const lacking = tokens.find((token) => !served.has(token));
    const isRelated = tokens.some((token) => served.has(token));
    const isCopy = advice.includes(`the data directory of ${machine.name} is a copy`);
    if (lacking !== undefined && isRelated && !isCopy && !held.includes(machine)) {
      site.fail("fork", `${machine.name} is not held, although ${names} lacks its write ${lacking}\n${advice}`);
    }
    if (lacking === undefined && held.includes(machine) && episode.hasOnlyRecovered) {
      site.fail("harm", `${machine.name} is held, although ${names} has all its writes\n${advice}`);
    }
  }
  const waiting = site.running.filter((machine) =>
    held.includes(machine) ||
    (episode.restoredBeside.has(machine) && groups.length === 1 && !groups[0].includes(machine))
  );
  if (waiting.length > 0 && site.random.chance(0.5)) await checkHoldsLast(site, clients, waiting);
}

export function isHeld({ name }: Machine, advice: string): boolean {
  return new RegExp(`${name} at \\S+ is held`).test(advice);
}

/** Two disks that take part under one member ID can vote twice in a term. */
async function checkIdentities(site: Site): Promise<void> {
  const statuses = await Promise.all(site.running.map((machine) => site.call(machine, Maintenance.status, {})));
  const ids = statuses.map((one) =>
    one instanceof EtcdError ? "" : `${one.header!.cluster_id}/${one.header!.member_id}`
  );
  const twins = site.running.filter((_, i) => ids[i] !== "" && ids.indexOf(ids[i]) !== ids.lastIndexOf(ids[i]));
  if (twins.length > 0 && !site.episode.hadReplacement) {
    site.fail("fork", `${twins.map(({ name }) => name)} run under one member ID`);
  }
}

/** The operator is late. Meanwhile the held members restart, and do not see the others. */
async function checkHoldsLast(site: Site, clients: Clients, held: readonly Machine[]): Promise<void> {
  const { episode } = site, { hadFault } = episode;
  site.coverage.count("holds tested in isolation");
  const isolation = separate(site, [held], ISOLATION_MS + REUNION_MS);
  await whileStopped(held, () => Promise.resolve());
  await site.sleep(ISOLATION_MS);
  await Promise.all(held.map(async (machine) => {
    const isServing = !(await clients.write(machine) instanceof EtcdError);
    const { stdout, stderr } = await site.run(["status", "--endpoints", machine.endpoint]);
    if (isServing) site.fail("fork", `${machine.name} serves once it has lost sight of the others`);
    else if (machine.hasData && !isHeld(machine, (stdout + stderr).replace(/\s+/g, " "))) {
      site.fail("fork", `a restart has lifted the hold on ${machine.name}\n${stdout}${stderr}`);
    }
  }));
  await isolation;
  await site.sleep(REUNION_MS);
  episode.hadFault = hadFault;
}
