/** The autopilot's loop: survey, decide, act. `prepare` runs it for an empty disk, `steer` for a member. */

import { randomUUID } from "node:crypto";
import { decideEmpty, decideMember, type Decision, type Report, type View } from "../../cluster/autopilot/mod.ts";
import type { AutopilotSettings, Config } from "../../config/mod.ts";
import type { Logger } from "../../io/log.ts";
import type { TlsClient } from "../../io/net.ts";
import { systemClock as clock, systemDisk, systemEntropy, systemNetwork } from "../../io/system/mod.ts";
import { type ClusterOrigin, type Member, MemberRemovedError } from "../../member/mod.ts";
import { idFromText, idText } from "../../cluster/membership/mod.ts";
import type { PeerTransport } from "../../cluster/peer/mod.ts";
import { BackupLookout, restoreBackup } from "./backups.ts";
import { ClusterSize } from "./cluster_size.ts";
import { DiskState } from "./disk_state.ts";
import { MemberControls } from "./member_controls.ts";
import { Narrator } from "./narrator.ts";
import { type Findings, Survey } from "./survey.ts";

/** The pause between rounds: short for a while after the decision has changed, since the next step is then near. */
const BUSY_PAUSE_MS = 150;
const IDLE_PAUSE_MS = 1000;
const BUSY_MS = 5000;

export interface PilotParts {
  readonly config: Config;
  readonly settings: AutopilotSettings;
  readonly log: Logger;
  readonly tls: TlsClient;
  readonly transport: PeerTransport;
}

/** What the member starts with. `origin` is called only if its WAL is missing or has no entry yet. */
export interface Start {
  readonly name: string;
  readonly clusterToken: string;
  readonly origin: () => Promise<ClusterOrigin>;
}

export class Pilot {
  readonly #parts: PilotParts;
  readonly #state: DiskState;
  readonly #size: ClusterSize;
  readonly #survey: Survey;
  readonly #narrator: Narrator;
  readonly #backup: BackupLookout;
  #controls: MemberControls | undefined;
  /** See `Report.joins`. */
  #joins: string | undefined;
  #last = { reason: "", sinceMs: clock.monotonicMs() };
  #wake: () => void = () => {};
  #isStopped = false;

  private constructor(parts: PilotParts, state: DiskState, size: ClusterSize) {
    const { config, settings, log, tls, transport } = parts;
    this.#parts = parts;
    this.#state = state;
    this.#size = size;
    this.#survey = new Survey({ settings, network: systemNetwork, clock, tls, hasSecret: config.secretFile !== "" });
    this.#narrator = new Narrator(clock, log);
    this.#backup = new BackupLookout(config.backup);
    transport.serveReports((askerId) => JSON.stringify(this.#report(askerId)));
  }

  static async open(parts: PilotParts): Promise<Pilot> {
    const size = await ClusterSize.open(parts.settings.size);
    return new Pilot(parts, await DiskState.open({ ...parts, disk: systemDisk, clock, entropy: systemEntropy }), size);
  }

  get figures(): Narrator["figures"] {
    return this.#narrator.figures;
  }

  /** Resolves once the disk has a cluster. Meanwhile `onWait` hears what it waits for. */
  async prepare(onWait: (reason: string) => void): Promise<Start> {
    const { config, log } = this.#parts;
    onWait("starting");
    while (this.#stage === "empty") {
      const findings = await this.#look();
      if (findings.peers.some(({ stage }) => stage !== "empty")) this.#backup.forget();
      else this.#backup.refresh();
      const decision = decideEmpty(this.#view(findings));
      await this.#record(decision);
      this.#narrator.tell(decision);
      const problem = this.#backup.problem && `cannot read the backup: ${this.#backup.problem}`;
      if (problem) this.#narrator.warn(problem);
      onWait(problem ? `${decision.reason}; ${problem}` : decision.reason);
      if (this.#stage === "empty") await this.#pause(decision);
    }
    this.#backup.forget();
    const { plan, disk, stage } = this.#state.record;
    if (plan?.restores && !this.#state.hasWal) {
      log.info("restored the backup", { result: await restoreBackup(config, plan) });
    }
    // Every founder must write the same first entries, even one that was renamed since its promise.
    const founder = stage === "decided" ? plan?.founders.find((founder) => founder.disk === disk) : undefined;
    return { name: founder?.name ?? config.name, clusterToken: plan?.token ?? "", origin: () => this.#origin() };
  }

  /** Runs until `stop`. `onFailure` gets a MemberRemovedError if a peer reports that this member was removed. */
  async steer(member: Member, onFailure: (reason: Error) => void): Promise<void> {
    const { record } = this.#state;
    const disk = idText(member.id);
    if (record.stage !== "begun" || record.disk !== disk) {
      // Another member ID than at the last start: the operator has put other data here.
      const isStale = record.stage === "empty" || record.stage === "begun";
      await this.#state.save({ ...isStale ? {} : record, disk, stage: "begun" });
    }
    this.#controls = new MemberControls(member, this.#parts.transport, clock);
    this.#run(this.#controls, onFailure).catch(onFailure);
  }

  stop(): void {
    this.#isStopped = true;
    this.#survey.close();
    this.#backup.forget();
    this.#wake();
  }

  async #run(controls: MemberControls, onFailure: (reason: Error) => void): Promise<void> {
    while (!this.#isStopped) {
      const findings = await this.#look();
      if (this.#isStopped) return;
      // From here to the proposal nothing is awaited, so the decision rests on the current member list.
      const decision = decideMember({ ...this.#view(findings), ...controls.observe(findings.peers) });
      const error = await controls.execute(decision);
      if (this.#isStopped) return;
      if (error === undefined) this.#narrator.tell(decision);
      else this.#narrator.tellFailure(decision, error);
      if (decision.kind === "set_aside") return onFailure(new MemberRemovedError());
      // A refused change is logged by the member each time.
      await this.#pause(decision, error !== undefined);
    }
  }

  async #look(): Promise<Findings> {
    const problem = await this.#size.refresh();
    if (problem !== undefined) this.#narrator.warn(problem);
    return await this.#survey.run(this.#report(""), this.#controls?.recordedUrls ?? []);
  }

  #view(findings: Findings): View {
    const { backup, maxLearners } = this.#parts.config;
    const own = this.#report("");
    return {
      ...findings,
      own,
      backupUrl: backup?.address ?? "",
      learnersMax: maxLearners,
      contacts: new Map(),
      leadingMs: 0,
    };
  }

  get #stage(): Report["stage"] {
    if (this.#controls !== undefined) return "member";
    return this.#state.hasWal || this.#state.record.stage === "decided" ? "starting" : "empty";
  }

  #report(askerId: string): Report {
    const { config, settings } = this.#parts;
    const { record: { disk, plan, stage }, hasWal, wasMember } = this.#state;
    const hasStalled = this.#controls?.canLead === false;
    const urls = config.initialAdvertisePeerUrls;
    return {
      disk,
      name: config.name,
      peerUrl: (urls.find(({ scheme }) => scheme === settings.scheme) ?? urls[0]).text,
      size: this.#size.value,
      priority: hasStalled ? 0 : settings.priority,
      hasStalled,
      stage: this.#stage,
      // A promise beside a WAL that the operator has put here was never acted on.
      plan: hasWal && stage === "empty" ? undefined : plan,
      joins: this.#joins,
      wasMember,
      backup: this.#backup.state,
      restoresIfEmpty: settings.restoresIfEmpty,
      cluster: this.#controls?.report(askerId),
    };
  }

  /** Executes a decision of an empty disk. */
  async #record(decision: Decision): Promise<void> {
    const state = this.#state;
    const { disk } = state.record;
    this.#joins = decision.kind === "apply" ? decision.clusterId : undefined;
    switch (decision.kind) {
      case "propose": {
        const { founders, restores } = decision;
        return await state.save({ disk, stage: "empty", plan: { token: randomUUID(), founders, restores } });
      }
      case "promise":
        return await state.save({ disk, stage: "empty", plan: decision.plan });
      case "withdraw":
        return await state.save({ disk, stage: "empty" });
      case "found":
        return await state.save({ disk, stage: "decided", plan: decision.plan });
      case "join": {
        const { clusterId, members } = decision;
        return await state.save({ disk, stage: "decided", joined: { clusterId, members } });
      }
      case "set_aside":
        return await state.setAside();
    }
  }

  #origin(): Promise<ClusterOrigin> {
    const { disk, stage, plan, joined } = this.#state.record;
    if (joined !== undefined) {
      const members = joined.members.map((member) => ({ ...member, id: idFromText(member.id)!, clientUrls: [] }));
      return Promise.resolve({
        existing: { clusterId: idFromText(joined.clusterId)!, memberId: idFromText(disk)!, members },
      });
    }
    if (plan !== undefined && stage === "decided") {
      return Promise.resolve({ initial: plan.founders.map(({ name, peerUrl }) => ({ name, peerUrls: [peerUrl] })) });
    }
    const { dataDir } = this.#parts.config;
    return Promise.reject(
      new Error(`the WAL in ${dataDir} has no entry, and was not created by --cluster-peers: move the directory away`),
    );
  }

  #pause({ reason }: Decision, isSlow = false): Promise<void> {
    const nowMs = clock.monotonicMs();
    if (reason !== this.#last.reason) this.#last = { reason, sinceMs: nowMs };
    const isBusy = !isSlow && nowMs - this.#last.sinceMs < BUSY_MS;
    return new Promise((resolve) => {
      const timer = clock.after(isBusy ? BUSY_PAUSE_MS : IDLE_PAUSE_MS, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }
}
