/** keelson.v1.Inspect/Overview: streams the state of all members to any number of clients. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  asConditions,
  type ConditionCode,
  conditionOf,
  hasPrivateFacts,
  jsonWithoutPrivateFacts,
} from "../../base/conditions/condition.ts";
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { parseJson } from "../../base/text/json_text.ts";
import {
  type MemberState,
  MemberStateSchema,
  type OverviewResponse,
  OverviewResponseSchema,
  Role,
  Severity,
} from "../../gen/keelson/v1/inspect_pb.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Call } from "../../transport/rpc/call/mod.ts";
import { type Caller, LEASE_COST, type Member } from "../../member/mod.ts";
import {
  clockOffsetOf,
  type ClusterHealth,
  type ClusterMember,
  findingsOf,
  leadersOf,
  type Measurements,
  nameOf,
  STEP_DOWN_MS,
  summaryOf,
} from "../../cluster/membership/mod.ts";
import { fromApply } from "../errors.ts";
import { Wakeup } from "../message_streams.ts";
import type { ClusterEvent, ClusterEvents } from "./events.ts";

/** The interval between overviews. */
const OVERVIEW_INTERVAL_MS = 2000;
/** The interval between checks for a leader or membership change. A change triggers an overview early. */
const CHANGE_CHECK_MS = 250;

const AUTOPILOT_EVENTS_MAX = 50;

/** The cheapest folder query that counts all keys that a caller may read. */
const ALL_KEYS = { prefix: EMPTY_BYTES, delimiter: utf8("/"), after: EMPTY_BYTES, limit: 1, revision: 0 };

/** A member and the state that it has reported, if it responded. */
interface MemberReport {
  readonly member: ClusterMember;
  readonly state: MemberState | undefined;
  readonly tookMs: number;
  /** This member's clock when the response arrived. */
  readonly atMs: number;
}

/**
 * Builds overviews that all callers share. While at least one client is subscribed, all members are polled every 2
 * seconds, and immediately when the leader or the membership changes.
 */
export class Overviews {
  readonly #member: Member;
  readonly #clock: Clock;
  readonly #events: ClusterEvents | undefined;
  readonly #subscribers = new Set<Wakeup>();
  #timer: Timer | undefined;
  #latest: OverviewResponse | undefined;
  #polledMs = -Infinity;
  #membershipFingerprint = "";
  #isPolling = false;
  /** Since when every poll has found two leaders. */
  #twoLeadersSinceMs: number | undefined;

  constructor(member: Member, clock: Clock, events: ClusterEvents | undefined) {
    this.#events = events;
    this.#member = member;
    this.#clock = clock;
  }

  /** Yields the latest overview of the cluster, and then each new one. A client that reads slowly skips some. */
  async *follow(call: Call, caller: Caller): AsyncGenerator<OverviewResponse> {
    const wakeup = new Wakeup(call);
    this.#subscribers.add(wakeup);
    if (this.#timer === undefined) {
      this.#latest = this.#twoLeadersSinceMs = undefined;
      this.#timer = this.#clock.every(CHANGE_CHECK_MS, () => this.#tick());
    }
    this.#tick();
    try {
      for (let sent: OverviewResponse | undefined; !call.isClosed;) {
        if (this.#latest === undefined || this.#latest === sent) await wakeup.wait();
        else yield await this.#viewOf(sent = this.#latest, call, caller);
      }
    } finally {
      this.#unfollow(wakeup);
    }
  }

  #unfollow(wakeup: Wakeup): void {
    this.#subscribers.delete(wakeup);
    if (this.#subscribers.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#polledMs = -Infinity;
  }

  #tick(): void {
    const { members, raftStatus: { leader } } = this.#member;
    const fingerprint = `${leader} ${members.map(({ id, name, isLearner }) => `${id}${name}${isLearner}`).join()}`;
    const isDue = this.#clock.monotonicMs() - this.#polledMs >= OVERVIEW_INTERVAL_MS;
    if (this.#isPolling || (!isDue && fingerprint === this.#membershipFingerprint)) return;
    this.#isPolling = true;
    this.#membershipFingerprint = fingerprint;
    this.#polledMs = this.#clock.monotonicMs();
    void this.#poll().finally(() => this.#isPolling = false);
  }

  async #poll(): Promise<void> {
    const members = this.#member.members.toSorted((a, b) => a.name < b.name ? -1 : 1);
    const reports = await Promise.all(members.map(async (member): Promise<MemberReport> => {
      const sinceMs = this.#clock.monotonicMs();
      const state = await this.#member.stateOf(member.id);
      return { member, state, tookMs: this.#clock.monotonicMs() - sinceMs, atMs: this.#clock.wallMs() };
    }));
    const health = healthOf(reports, this.#member.facade.usage.revision);
    const nowMs = this.#clock.monotonicMs();
    this.#twoLeadersSinceMs = leadersOf(health).length > 1 ? this.#twoLeadersSinceMs ?? nowMs : undefined;
    if (this.#twoLeadersSinceMs !== undefined && nowMs - this.#twoLeadersSinceMs < STEP_DOWN_MS) return;
    this.#latest = create(OverviewResponseSchema, this.#overviewOf(reports, health));
    for (const { wake } of this.#subscribers) wake();
  }

  /**
   * Returns the cluster overview as `caller` may see it. For a user who may not monitor, the key count covers only the
   * keys that it may read, and backup locations and the private facts of conditions are removed.
   */
  async #viewOf(overview: OverviewResponse, call: Call, caller: Caller): Promise<OverviewResponse> {
    const { access, inspection } = this.#member.facade;
    const denied = access.checkUser(caller);
    if (denied !== undefined) throw fromApply(denied);
    if (access.checkPrivilege(caller, "monitor") === undefined) return overview;
    const page = await inspection.folder(caller, call, ALL_KEYS);
    const keyCount = typeof page === "string" ? 0n : BigInt(page.keyCount);
    const members = overview.members.map((state) =>
      withoutLocation({ ...state, conditions: jsonWithoutPrivateFacts(state.conditions) })
    );
    const findings = overview.findings.map((finding) => {
      if (!hasPrivateFacts(finding)) return finding;
      const { text, remedy = "" } = conditionOf(finding.code as ConditionCode);
      return { ...finding, what: text, remedy };
    });
    return withoutLocation({ ...overview, members, findings, keyCount });
  }

  #overviewOf(
    reports: readonly MemberReport[],
    health: ClusterHealth,
  ): MessageInitShape<typeof OverviewResponseSchema> {
    const { clusterId, facade: { alarms, usage } } = this.#member;
    const { state, text, isServing } = summaryOf(health);
    const newest = reports.reduce(
      (most, { state }) => state !== undefined && state.commitIndex > most ? state.commitIndex : most,
      0n,
    );
    return {
      members: reports.map((one) => stateOf(one, newest, leaderOf(reports))),
      findings: findingsOf(health).filter(({ severity }) => severity !== "fine").map((
        { code, severity, about, text, remedy },
      ) => ({
        severity: severity === "problem" ? Severity.PROBLEM : Severity.WARNING,
        code,
        what: text,
        remedy,
        about,
        memberId: reports.find(({ member }) => nameOf(member) === about)?.member.id,
      })).sort((a, b) => a.severity - b.severity),
      quota: {
        limit: BigInt(Math.max(0, usage.quotaLimit)),
        used: BigInt(usage.quotaUsed),
        leases: BigInt(usage.leaseCount * LEASE_COST),
        isAlarmRaised: alarms.some(({ name }) => name === "NOSPACE"),
      },
      backup: backupOf(reports),
      events: this.#events?.recent(),
      autopilotEvents: autopilotEventsOf(reports),
      summary: text,
      isServing,
      isHealthy: state === "healthy",
      clusterId,
      revision: BigInt(usage.revision),
      compactRevision: BigInt(Math.max(0, usage.compactRevision)),
      historyAgeMs: BigInt(this.#historyAgeMs(usage.compactRevision)),
      keyCount: BigInt(usage.keyCount),
    };
  }

  /** Returns 0 if the age is not known, as after the clock was set back. */
  #historyAgeMs(compactRevision: number): number {
    const writtenMs = compactRevision > 0 ? this.#member.timeOf(compactRevision) : 0;
    const ageMs = Math.round(this.#clock.wallMs() - writtenMs);
    return writtenMs === 0 || ageMs < 0 ? 0 : Math.max(1, ageMs);
  }
}

function withoutLocation<Message extends Pick<MemberState, "backup">>(message: Message): Message {
  const { backup } = message;
  return { ...message, backup: backup && { ...backup, location: "", keyFile: backup.keyFile && "KEY_FILE" } };
}

/** Merges the autopilot events of all members. Only the current leader acts, so no single member knows every action. */
function autopilotEventsOf(reports: readonly MemberReport[]): ClusterEvent[] {
  return reports.flatMap(({ member, state }) =>
    (state?.autopilot?.events ?? []).map((event) => ({ ...event, text: `${nameOf(member)}: ${event.text}` }))
  ).sort((a, b) => Number(b.timeMs - a.timeMs)).slice(0, AUTOPILOT_EVENTS_MAX);
}

/**
 * Returns the backup status of the active archiver, or that of the first standby archiver if none is active. After a
 * failover two can be active, and the one that has stored more is chosen.
 */
function backupOf(reports: readonly MemberReport[]): MemberState["backup"] {
  const backups = reports.flatMap(({ state }) => state?.backup ?? []);
  const active = backups.filter(({ isOnDuty }) => isOnDuty);
  return active.sort((a, b) => Number(b.restorableMs - a.restorableMs))[0] ?? backups[0];
}

function problemOf({ name }: ClusterMember): string {
  return name === "" ? "has not been started yet" : "is unreachable";
}

function stateOf(
  { member, state }: MemberReport,
  newest: bigint,
  leader: bigint,
): MessageInitShape<typeof MemberStateSchema> {
  const known = {
    memberId: member.id,
    name: member.name,
    isLearner: member.isLearner,
    clientUrls: [...member.clientUrls],
  };
  if (state === undefined) return { ...known, problem: problemOf(member) };
  if (state.isKeelson) {
    const autopilot = state.autopilot && { ...state.autopilot, events: [] };
    return { ...state, ...known, autopilot, entriesBehind: newest - state.appliedIndex };
  }
  const role = member.isLearner ? Role.LEARNER : member.id === leader ? Role.LEADER : Role.FOLLOWER;
  return { ...state, ...known, role };
}

/** Returns the first leader ID that any member reports, or 0 if no member knows a leader. */
function leaderOf(reports: readonly MemberReport[]): bigint {
  return reports.find(({ state }) => (state?.leaderId ?? 0n) !== 0n)?.state?.leaderId ?? 0n;
}

/** An etcd member reports few details, so it is assumed to know the leader and to be up to date. */
function healthOf(reports: readonly MemberReport[], revision: number): ClusterHealth {
  const leader = leaderOf(reports);
  const newest = Math.max(0, ...reports.map(({ state }) => Number(state?.commitIndex ?? 0)));
  return {
    members: reports.map(({ member, state, tookMs, atMs }) => ({
      id: member.id,
      name: member.name,
      isLearner: member.isLearner,
      problem: problemOf(member),
      conditions: asConditions(parseJson(state?.conditions ?? "")) ?? [],
      connections: state?.connectedIds.length
        ? { connectedIds: state.connectedIds, uptimeMs: Number(state.nowMs - state.startMs) }
        : undefined,
      measured: state?.isKeelson ? measurementsOf(state, atMs - tookMs, atMs) : undefined,
      response: state && {
        leader: state.isKeelson ? state.leaderId : leader,
        commitIndex: state.isKeelson ? Number(state.commitIndex) : newest,
        appliedIndex: state.isKeelson ? Number(state.appliedIndex) : newest,
        revision,
        version: state.version,
        keelsonVersion: state.keelsonVersion,
        dataSize: Number(state.dataSize),
        quotaSize: Number(state.quotaSize),
        tookMs,
      },
    })),
  };
}

/** A field is zero if the member did not measure it. */
function measurementsOf(state: MemberState, askedMs: number, respondedMs: number): Measurements {
  const { syncP99Ms, peerLatencies, nowMs, certificateEndMs, backup, autopilot } = state;
  return {
    hasAutopilot: autopilot !== undefined,
    backup: backup &&
      {
        lagMs: Number(backup.lagMs),
        isRestorable: backup.restorableMs > 0n,
        isEmpty: backup.isEmpty,
        directoryId: backup.directoryId,
      },
    fsyncP99Ms: syncP99Ms || undefined,
    peerRoundTrips: peerLatencies.map(({ memberId, p99Ms }) => ({ id: memberId, p99Ms })),
    clockOffsetMs: clockOffsetOf(Number(nowMs), 1, askedMs, respondedMs),
    certificateRemainingMs: certificateEndMs === 0n ? undefined : Number(certificateEndMs) - respondedMs,
  };
}
