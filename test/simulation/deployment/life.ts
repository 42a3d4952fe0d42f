/** The life of one deployment: episodes of overlapping events, each followed by the judge, a last restart, and trials. */

import type { SeedOptions, SeedResult } from "../seed_result.ts";
import { Random } from "../world/random.ts";
import { checkBackup } from "./backup_check.ts";
import { Clients } from "./clients.ts";
import { Episode } from "./episode.ts";
import { CAPACITY } from "./events/capacity.ts";
import type { Event } from "./events/event.ts";
import { FAULTS } from "./events/faults.ts";
import { MEMBERSHIP } from "./events/membership.ts";
import { OLD_DISKS, OldDisks } from "./events/old_disks.ts";
import { RESTORES } from "./events/restores.ts";
import { TENANTS } from "./events/tenants.ts";
import { Judge } from "./judge.ts";
import { whileStopped } from "./procedures.ts";
import { drawSetup, type Feature } from "./setup.ts";
import { Site } from "./site.ts";
import { createNamespaces } from "./tenants.ts";
import { runTrials } from "./trials/mod.ts";

const EVENTS = [...FAULTS, ...MEMBERSHIP, ...OLD_DISKS, ...RESTORES, ...CAPACITY, ...TENANTS];
const EPISODE_COUNT = 3;
const EVENTS_PER_EPISODE_MAX = 5;
const DURATION_MS = 3500;
const STORE_RETRY_MS = 15_000;
/** Far more than the episodes and the operator's attempts can take. */
const LIFE_MS_MAX = 3_600_000;

export function runDeployment({ seed, tellsStory }: SeedOptions, features: readonly Feature[]): SeedResult {
  const startUsage = process.cpuUsage();
  const random = new Random(seed).branch("deployment");
  const site = new Site(drawSetup(random.branch("setup"), features), random, tellsStory);
  site.tell(() => JSON.stringify({ ...site.setup, features: [...site.setup.features] }));
  const violations: string[] = [];
  site.lab.start(() => new Life(site, random.branch("life")).live().then(() => 0));
  try {
    const isOver = (): boolean => site.lab.exit !== undefined || site.violation !== undefined;
    if (!site.cloud.run(isOver, LIFE_MS_MAX)) violations.push("the life does not end");
  } catch (error) {
    site.fail("crash", `${error instanceof Error ? error.stack : error}`);
  }
  const { user, system } = process.cpuUsage(startUsage);
  const faultCount = [...site.coverage.counts].reduce((sum, [name, n]) => name.startsWith("event") ? sum + n : sum, 0);
  return {
    seed,
    violations: site.violation === undefined ? violations : [site.violation.message],
    story: site.story.lines,
    coverage: site.coverage,
    simulatedMs: site.nowMs,
    processorMs: (user + system) / 1000,
    operationCount: site.ledger.count,
    faultCount,
  };
}

class Life {
  readonly #site: Site;
  readonly #random: Random;
  readonly #clients: Clients;
  readonly #oldDisks: OldDisks;
  readonly #judge: Judge;
  /** This seed's events, each as often as its weight says. */
  readonly #events: Event[];

  constructor(site: Site, random: Random) {
    this.#site = site;
    this.#random = random;
    this.#clients = new Clients(site, random.branch("clients"));
    this.#oldDisks = new OldDisks(site, random.branch("old disks"));
    this.#judge = new Judge(site, this.#clients);
    const possible = EVENTS.filter(({ needs }) => needs.every((feature) => site.setup.features.has(feature)));
    // Half of them are left out. The weight of a feature does not depend on how many events it has.
    this.#events = [...Map.groupBy(possible, ({ needs }) => needs[0]).values()].flatMap((events) => {
      const chosen = events.filter(() => random.chance(0.5));
      return Array.from({ length: random.within(4, 12) }, () => random.pick(chosen.length > 0 ? chosen : events));
    });
  }

  async live(): Promise<void> {
    const site = this.#site;
    for (const machine of site.running) machine.enable();
    // Some foundings are disturbed too.
    const early = this.#events.filter(({ needs }) => ["processes", "network", "membership"].includes(needs[0]));
    await this.#episode(this.#random.chance(0.5) ? early : []);
    for (let i = 0; i < EPISODE_COUNT; i++) await this.#episode(this.#events);
    // Every state that was reached can be started again.
    site.episode.hadFault = true;
    await whileStopped(site.running, () => Promise.resolve());
    await this.#judge.settle();
    if (site.setup.bulk === undefined) await this.#judge.checkRest();
    if (site.setup.features.has("backup")) await checkBackup(site, this.#clients);
    for (const machine of [...site.machines, site.staging]) machine?.disable();
    this.#clients.stop();
    await runTrials(site, this.#random.branch("trials"));
  }

  async #episode(events: readonly Event[]): Promise<void> {
    const site = this.#site, random = this.#random, { episode } = site;
    const running: Promise<void>[] = [];
    if (events === this.#events) this.#clients.restCount--;
    for (let count = events.length === 0 ? 0 : random.within(1, EVENTS_PER_EPISODE_MAX); count > 0; count--) {
      // A founding takes less than two seconds.
      await site.sleep(random.exponential(random.pick(events === this.#events ? [200, 2000, 6000] : [1, 300, 1000])));
      running.push(this.#begin(random.pick(events)));
    }
    await Promise.all(running);
    if (events === this.#events) this.#clients.restCount++;
    site.tell(() => "the faults have ended");
    // Old disks are judged by the backup only once it can be read again.
    if (episode.hadStoreFault && !episode.isWhole) await site.sleep(STORE_RETRY_MS);
    await this.#judge.settle();
    for (const work of episode.afterwards) await work();
    if (episode.mayNeedOperator) site.generation++;
    site.hadStrangeDisk ||= episode.hadStrangeDisk || episode.followed.has("resolve a conflict");
    // After a burst, a power loss may take the archiver's links to segments that the member has purged.
    // A member that was away may have caught up by a snapshot, and then lacks the entries that the backup needs.
    // A burst may write more segments between two polls of the archiver than the member keeps.
    const mayLackEntries = episode.hadWriteBurst ||
      (episode.hadFault && (site.size > 1 || site.setup.features.has("bursts")));
    if (!episode.isWhole || mayLackEntries || episode.hadResize || site.setup.bulk) {
      site.mayHaveBackupGap = true;
      site.continuousSinceMs = site.nowMs + 30_000;
    }
    site.episode = new Episode(site.size);
    // Its disks may come back.
    site.episode.hadAnonymousRestore = episode.hadAnonymousRestore && site.setup.features.has("old-disks");
    // Without space for a base, the backup stays on the branch that old disks have left, and holds them at their next start.
    const { features } = site.setup;
    site.episode.mayHaveForkedBackup = features.has("backup") && features.has("disk") && site.generation > 0;
    if (features.has("tenants") && (events !== this.#events || !episode.isWhole)) {
      await createNamespaces(site);
    }
  }

  async #begin(event: Event): Promise<void> {
    const site = this.#site, random = this.#random.branch(event.name);
    const [machine, durationMs] = [random.pick(site.running), 200 + Math.min(12_000, random.exponential(DURATION_MS))];
    site.coverage.count(`event: ${event.name}`);
    site.tell(() => `EVENT ${event.name} (${machine.name}, ${durationMs.toFixed(0)} ms)`);
    await event.run({ site, clients: this.#clients, oldDisks: this.#oldDisks, random, machine, durationMs });
  }
}
