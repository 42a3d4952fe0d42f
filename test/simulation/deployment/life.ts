/** The life of one deployment: episodes of overlapping events or of one disaster, each followed by the judge, a last restart, and trials. */

import type { SeedOptions, SeedResult } from "../seed_result.ts";
import { Random } from "../world/random.ts";
import { checkBackup } from "./backup_check.ts";
import { Clients } from "./clients.ts";
import { Episode } from "./episode.ts";
import { CAPACITY } from "./events/capacity.ts";
import type { Event } from "./events/event.ts";
import { FAULTS } from "./events/faults.ts";
import { correctTypo, MEMBERSHIP } from "./events/membership.ts";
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
      const chosen = events.filter(({ isAlwaysOn }) => random.chance(0.5) || isAlwaysOn);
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
    if (!site.excuses("exhaustion")) await this.#judge.checkRest();
    if (site.setup.features.has("backup")) await checkBackup(site, this.#clients);
    for (const machine of [...site.machines, site.staging]) machine?.disable();
    this.#clients.stop();
    await runTrials(site, this.#random.branch("trials"));
  }

  async #episode(events: readonly Event[]): Promise<void> {
    const site = this.#site;
    const random = this.#random;
    const { episode } = site;
    const running: Promise<void>[] = [];
    if (events === this.#events) this.#clients.restCount--;
    this.#oldDisks.keep();
    for (const event of this.#draw(events)) {
      // A founding takes less than two seconds.
      await site.sleep(random.exponential(random.pick(events === this.#events ? [200, 2000, 6000] : [1, 300, 1000])));
      running.push(this.#begin(event));
    }
    await Promise.all(running);
    if (events === this.#events) this.#clients.restCount++;
    site.tell(() => "the faults have ended");
    await this.#settle();
    for (const work of episode.afterwards) await work();
    if (episode.hadOldDisk) {
      site.coverage.count(`old disks, stale reads ${site.excuses("stale read") ? "excused" : "checked"}`);
    }
    if (site.excuses("new timeline")) site.continuousSinceMs = site.nowMs + 30_000;
    if (!episode.hasIntactQuorum) {
      site.generation++;
      for (const { computer } of site.machines.slice(site.replicas)) computer.mount(computer.newVolume());
    }
    const mayLackNamespaces = events !== this.#events || site.excuses("operator");
    site.episode = new Episode(site.size);
    if (site.setup.features.has("tenants") && mayLackNamespaces) await createNamespaces(site);
  }

  /** A cluster must become whole despite a typo in one list. Only a founding needs every entry to respond. */
  async #settle(): Promise<void> {
    const site = this.#site;
    const machine = site.running.find(({ mistyped }) => mistyped);
    if (machine !== undefined && site.clusterId !== "" && site.episode.hasIntactQuorum) {
      await this.#judge.settle();
      await this.#judge.checkTypo(machine.mistyped!.mistypedName);
    }
    if (machine !== undefined) await correctTypo(machine);
    await this.#judge.settle();
  }

  /** The events of one episode: a disaster, or some others. */
  #draw(events: readonly Event[]): Event[] {
    const random = this.#random;
    const possible = events.filter((event) => event.isPossible?.(this.#site, this.#oldDisks) ?? true);
    if (possible.length === 0) return [];
    const first = random.pick(possible);
    const ordinary = possible.filter(({ isDisaster }) => !isDisaster);
    if (first.isDisaster) return [first];
    return [first, ...Array.from({ length: random.below(EVENTS_PER_EPISODE_MAX) }, () => random.pick(ordinary))];
  }

  async #begin(event: Event): Promise<void> {
    const site = this.#site;
    const random = this.#random.branch(event.name);
    const [machine, durationMs] = [random.pick(site.running), 200 + Math.min(12_000, random.exponential(DURATION_MS))];
    site.coverage.count(`event: ${event.name}`);
    site.tell(() => `EVENT ${event.name} (${machine.name}, ${durationMs.toFixed(0)} ms)`);
    await event.run({ site, clients: this.#clients, oldDisks: this.#oldDisks, random, machine, durationMs });
  }
}
