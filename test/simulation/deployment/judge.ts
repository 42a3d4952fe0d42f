/** After the faults of an episode have ended: the cluster becomes whole, by itself or by its advice, and has lost nothing. */

import { Cluster, Maintenance } from "../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../src/client/mod.ts";
import { expectedFailureOf } from "../../harness/known_faults.ts";
import type { Clients } from "./clients.ts";
import { checkConflict } from "./conflict_check.ts";
import { inspect, type Inspection, isWhole, textOf } from "./inspection.ts";
import { STAGING_MARK } from "./ledger.ts";
import { remediesIn, type Remedy } from "./operator.ts";
import { SNAPSHOT_PATH } from "./procedures.ts";
import { checkRequests } from "./request_check.ts";
import type { Site } from "./site.ts";
import { APP_PREFIX } from "./tenants.ts";

/** How long a cluster gets to heal by itself: where it should, and where it probably cannot. */
const HEALING_MS = 70_000;
/** Where only disks were lost or the size has changed, so that no timeout has to pass. */
const PROMPT_HEALING_MS = 20_000;
const PATIENCE_MS = 25_000;
/** Remedies that the operator follows for one episode. Two faults may each need one. */
const REMEDY_COUNT_MAX = 4;
const CALM_MS = 2000;
const REST_MS = 5000;
/** Of one machine. An idle member has about a hundred. */
const EVENTS_PER_SECOND_MAX = 700;
const LEADERSHIP_MS = 70_000;

export class Judge {
  readonly #site: Site;
  readonly #clients: Clients;
  /** By name, when the cluster was last whole. */
  #memberIds = new Map<string, string>();

  constructor(site: Site, clients: Clients) {
    this.#site = site;
    this.#clients = clients;
  }

  /** Resolves when the cluster is whole and checked, or a violation is recorded. */
  async settle(): Promise<void> {
    const site = this.#site;
    await site.dnsCache.awaitExpiry();
    const inspection = await this.#heal();
    if (inspection === undefined) return;
    this.#checkIdentities(inspection);
    await this.#checkData();
    await this.#checkLeader();
    await checkRequests(site, this.#clients);
    await this.#saveSnapshot();
    site.clusterId = inspection.report!.clusterId!;
    for (const { computer } of site.running) {
      computer.resizeVolume(computer.volumeSize, 0);
      computer.memoryLimit = Math.max(computer.memoryLimit, site.setup.memoryLimit);
    }
    // The members measure their limits periodically.
    if (site.episode.squeezed.size > 0) await site.sleep(CALM_MS);
  }

  /** A whole cluster that is left alone changes nothing, and has nothing to report. */
  async checkRest(): Promise<void> {
    const site = this.#site;
    // A transfer of leadership is logged after it has succeeded.
    await site.sleep(CALM_MS);
    const before = await inspect(site, this.#clients);
    const actionCount = site.actionCount;
    await this.#rest(REST_MS);
    const after = await inspect(site, this.#clients);
    const [leader, next] = [before, after].map(({ report }) => report?.members.find(({ isLeader }) => isLeader)?.name);
    if (site.actionCount > actionCount) site.fail("harm", "the autopilot acts in a whole cluster");
    if (leader !== next) site.fail("harm", `leadership moves from ${leader} to ${next} in a whole cluster`);
    if (!isWhole(site, after) || /autopilot/.test(after.advice)) {
      site.fail("harm", `a whole cluster reports a problem\n    ${textOf(after)}`);
    }
    await this.#checkPeerUrls();
  }

  /** `status` names an entry of `--cluster-peers` that leads nowhere, and says that the lists differ. */
  async checkTypo(entry: string): Promise<void> {
    const site = this.#site;
    let advice = "";
    const isNamed = await site.until(PATIENCE_MS, 2000, async () => {
      ({ advice } = await inspect(site, this.#clients));
      return advice.includes(`lists http://${entry}:2380`) && advice.includes("members disagree on --cluster-peers");
    });
    site.coverage.count("typos that last until the cluster is whole");
    if (!isNamed) site.fail("silent", `a member lists ${entry}\n    ${advice}`);
  }

  /** Members find each other without the member list, so an outdated peer URL fails no request. */
  async #checkPeerUrls(): Promise<void> {
    const site = this.#site;
    const list = await site.call(site.machines[0], Cluster.memberList, { linearizable: true });
    if (list instanceof EtcdError) return site.fail("refused", `MemberList fails in a whole cluster: ${list.message}`);
    for (const { name, host, hasStartedAlone, computer: { address } } of site.machines.slice(0, site.size)) {
      const urls = list.members.find((member) => member.name === name)?.peerURLs;
      const isCurrent = (hasStartedAlone ? [host, address] : [host]).some((one) => `${urls}` === `http://${one}:2380`);
      if (!isCurrent) site.fail("harm", `${name} is at ${host}, but is listed at ${urls}`);
    }
  }

  /** Undefined after a violation. */
  async #heal(): Promise<Inspection | undefined> {
    const site = this.#site;
    const { episode } = site;
    for (let count = 0; site.violation === undefined; count++) {
      const isDoubtful = site.excuses("operator") || episode.squeezed.size > 0;
      const isPrompt = count === 0 && !episode.hadFault && !episode.hadStoreFault && site.setup.bulk === undefined;
      const healingMs = isPrompt ? PROMPT_HEALING_MS : HEALING_MS;
      const inspection = await this.#watch(isDoubtful && count < 2 ? PATIENCE_MS : healingMs);
      if (isWhole(site, inspection)) return inspection;
      if (episode.hadConflict && count === 0) await checkConflict(site, this.#clients, inspection.advice);
      if (await this.#restartMistaken()) continue;
      const remedy = await this.#remedyFor(inspection, count);
      if (remedy === undefined) continue;
      site.tell(() => `the operator follows the advice: ${remedy.name}`);
      site.coverage.count(`advice followed: ${remedy.name}`);
      episode.followed.add(remedy.name);
      await remedy.follow({ site, clients: this.#clients, inspection });
    }
    return undefined;
  }

  /** Follows the remedy of a known limit, after which the cluster must heal. False if that limit does not apply. */
  async #restartMistaken(): Promise<boolean> {
    const site = this.#site;
    const mistaken = site.running.filter(({ hasStartedMistaken }) => hasStartedMistaken);
    if (mistaken.length === 0) return false;
    site.coverage.count(expectedFailureOf("A member takes another's entry of the list"));
    for (const machine of mistaken) await machine.whileDown(() => machine.stop());
    return true;
  }

  /** The first inspection that finds the cluster whole twice in a row, or else the last within the time. */
  async #watch(timeoutMs: number): Promise<Inspection> {
    const site = this.#site;
    const endMs = site.nowMs + timeoutMs;
    let wasWhole = false;
    for (let pauseMs = 1000;; pauseMs = Math.min(2 * pauseMs, 8000)) {
      const inspection = await inspect(site, this.#clients);
      const isNowWhole = isWhole(site, inspection);
      if (isNowWhole ? wasWhole : site.nowMs >= endMs) return inspection;
      wasWhole = isNowWhole;
      await this.#rest(isNowWhole ? CALM_MS : pauseMs);
    }
  }

  /** With hardly any client, members that keep each other busy are in a loop. */
  async #rest(delayMs: number): Promise<void> {
    const site = this.#site;
    const { scheduler } = site.cloud;
    const before = scheduler.eventCount;
    await site.sleep(delayMs);
    const rate = Math.round((scheduler.eventCount - before) / site.replicas / (delayMs / 1000));
    if (delayMs > CALM_MS && rate > EVENTS_PER_SECOND_MAX) {
      site.fail("busy", `each member has ${rate} events per second`);
    }
  }

  /** Undefined if the operator should wait longer, or if the cluster's state is a violation. */
  async #remedyFor(inspection: Inspection, count: number): Promise<Remedy | undefined> {
    const site = this.#site;
    const { episode, setup } = site;
    const { errors, tenantErrors, isFailing, advice } = inspection;
    const fail = (rule: Parameters<Site["fail"]>[0], text: string): undefined =>
      void site.fail(rule, `${text}\n    ${textOf(inspection)}`);
    const isRefusing = [...errors.values(), ...tenantErrors.values()].some(({ status }) =>
      status === "RESOURCE_EXHAUSTED"
    );
    const isDown = errors.size === site.size;
    const mayNeedOperator = site.excuses("operator");
    const isShort = setup.bulk !== undefined || tenantErrors.size > 0;
    if (count === REMEDY_COUNT_MAX) return fail("advice", "the cluster is not whole after the operator's attempts");
    if (advice.includes("all members are empty, but")) {
      if (setup.restoresIfEmpty) return fail("harm", "empty members do not restore the owner of their backup");
      if (advice.includes("To choose")) return fail("advice", "the operator is to choose, but the backup has an owner");
    }
    if (isDown && !isFailing) return fail("silent", "no member takes a write");
    if (isRefusing) {
      const isOnlyLimited = errors.size === 0 && !tenantErrors.has(APP_PREFIX) && site.excuses("tenant refused");
      if (!/refuse|alarm/.test(advice) || !(isFailing || isOnlyLimited)) return fail("silent", "writes are refused");
      const failing = errors.size > 0 ? [...errors.keys()] : [undefined];
      if (!isOnlyLimited && !failing.every((machine) => site.excuses("lasting refusal", machine?.computer))) {
        return fail("refused", "writes stay refused, although a compaction would admit them");
      }
      if (episode.isWhole) await this.#saveSnapshot();
    } else if (isDown && count === 0 && !site.excuses("outage")) {
      return fail("harm", "a quorum with intact disks takes no write");
    }
    const remedies = remediesIn(advice).filter(({ name, concerns }) => {
      if (concerns === "stranger") return mayNeedOperator && !isDown;
      if (concerns === "data") return mayNeedOperator && isFailing && !isRefusing;
      // A compaction needs a quorum, and does not free what another program has taken.
      const mayCompact = (!isDown || isRefusing) && (episode.squeezed.size === 0 || count > 0);
      return isShort && (name !== "delete and compact" || mayCompact);
    });
    // An operator who has twice given space in vain turns from a warning to the loss of data.
    const first = remedies.find(({ concerns }) => count >= 2 && concerns === "data") ?? remedies[0];
    const choices = remedies.filter(({ name, concerns }) => concerns === "capacity" && name !== "read the log");
    const untried = choices.filter((remedy) => !episode.followed.has(remedy.name));
    if (choices.includes(first)) return site.random.pick(untried.length > 0 ? untried : choices);
    if (first !== undefined) return first;
    if (count < 2 && (mayNeedOperator || episode.squeezed.size > 0)) return undefined;
    return mayNeedOperator || isRefusing
      ? fail("advice", "the cluster is not whole, and `status` advises nothing that applies")
      : fail("harm", "the cluster does not heal by itself");
  }

  /** A member whose disk stayed as it was keeps its ID. */
  #checkIdentities({ report }: Inspection): void {
    const site = this.#site;
    const { episode } = site;
    const before = this.#memberIds;
    this.#memberIds = new Map(report!.members.map(({ name, id }) => [name, id]));
    if (site.excuses("operator")) return;
    for (const machine of site.machines.slice(0, episode.sizeMin)) {
      const [old, now] = [before, this.#memberIds].map((ids) => ids.get(machine.name));
      if (old === undefined || old === now || episode.touched.has(machine)) continue;
      site.fail("harm", `${machine.name} was member ${old}, and is now ${now}, although its disk was intact`);
    }
  }

  async #checkData(): Promise<void> {
    const site = this.#site;
    const members = site.machines.slice(0, site.size);
    if (site.excuses("archived writes lost")) site.ledger.forgiveBackup();
    const askedMs = site.nowMs;
    const served = await this.#clients.tokensServedBy(members[0]);
    if (served === undefined) return site.fail("refused", `a read of ${members[0].name} fails in a whole cluster`);
    const missing = site.ledger.settle(served, askedMs);
    if (missing.length > 0) {
      const where = missing[0].debt === "backup" ? ", which the backup has" : "";
      site.fail("loss", `${missing.length} acknowledged writes are gone, from ${missing[0].token} on${where}`);
    }
    const foreign = [...served].find((token) => token.startsWith(STAGING_MARK));
    if (foreign !== undefined) site.fail("foreign", `the cluster has ${foreign}`);
    const write = await this.#clients.write(members[0]);
    if (write instanceof EtcdError) return site.fail("refused", `a put fails in a whole cluster: ${write.message}`);
    await site.sleep(300);
    const request = { revision: BigInt(write.acknowledged!.revision) };
    const hashes = await Promise.all(members.map((machine) => site.call(machine, Maintenance.hashKv, request)));
    // A compaction may have passed the revision, and a member that is short of space may not have reached it.
    const failed = hashes.find((one) =>
      one instanceof EtcdError && !(one.status === "OUT_OF_RANGE" && site.excuses("shortage"))
    );
    if (failed instanceof EtcdError) site.fail("refused", `HashKV fails in a whole cluster: ${failed.message}`);
    const known = hashes.flatMap((one) => one instanceof EtcdError ? [] : one);
    for (const same of Map.groupBy(known, ({ compact_revision: revision }) => revision).values()) {
      if (same.some(({ hash }) => hash !== same[0].hash)) site.fail("diverged", `hashes at ${request.revision} differ`);
    }
  }

  async #checkLeader(): Promise<void> {
    const site = this.#site;
    const preferred = site.machines.slice(0, site.size)[site.setup.preferredLeader ?? -1];
    if (preferred === undefined || site.excuses("leadership withheld", preferred.computer)) return;
    const isLeading = async (): Promise<boolean> => {
      const status = await site.call(preferred, Maintenance.status, {});
      return !(status instanceof EtcdError) && status.leader === status.header!.member_id;
    };
    if (!await site.until(LEADERSHIP_MS, 1000, isLeading)) site.fail("harm", `${preferred.name} does not get to lead`);
  }

  /** A member that serves reads can give a snapshot, however short of space it is. */
  async #saveSnapshot(): Promise<void> {
    const site = this.#site;
    const { features, bulk } = site.setup;
    if (!features.has("restores") && bulk === undefined) return;
    const [machine = site.machines[0]] = site.episode.squeezed;
    if (await this.#clients.tokensServedBy(machine) === undefined) return;
    const { code, stderr } = await site.run(["snapshot", "save", SNAPSHOT_PATH, "--endpoints", machine.endpoint]);
    if (code !== 0) site.fail("refused", `${machine.name} serves reads, and gives no snapshot: ${stderr}`);
  }
}
