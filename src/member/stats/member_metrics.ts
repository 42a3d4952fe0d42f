import { create, type MessageInitShape, type MessageShape } from "@bufbuild/protobuf";
import { SERIES_HOUR_STEP_MS } from "./limits.ts";
import { RecentQuantiles } from "../../base/histogram.ts";
import { ETCD_VERSION, KEELSON_VERSION } from "../../base/version.ts";
import { MemberStateSchema, Role, SeriesResponseSchema, Severity } from "../../gen/keelson/v1/inspect_pb.ts";
import type { Condition } from "../../base/conditions/condition.ts";
import type { Raft } from "../../cluster/raft/mod.ts";
import type { Common, ProcessStatistics } from "../common/mod.ts";
import { READING_NAMES, Readings, type Sources } from "./readings.ts";
import { Series } from "./series.ts";

export interface MemberMetricsParts extends Pick<Common, "tasks" | "raft" | "memberId" | "membership"> {
  readonly conditions: () => Condition[];
  readonly activePeerIds: () => bigint[];
  readonly host: () => ProcessStatistics;
  readonly sources: () => Omit<Sources, "host">;
}

/** Latency quantiles cover only this window, so that a warning about them ends soon after its cause. */
const LATENCY_WINDOW_MS = 300_000;

const ROLES: Readonly<Record<Raft["role"], Role>> = {
  leader: Role.LEADER,
  follower: Role.FOLLOWER,
  candidate: Role.CANDIDATE,
  "pre-candidate": Role.CANDIDATE,
};

/** Reports this member's current state and its metrics of the last day, to its own clients and to peers. */
export class MemberMetrics {
  readonly #parts: MemberMetricsParts;
  readonly #readings = new Readings();
  readonly #series = new Series(READING_NAMES);
  readonly #recent = new RecentQuantiles(LATENCY_WINDOW_MS / SERIES_HOUR_STEP_MS);
  readonly #startMs: number;
  #latest: readonly number[] = [];

  constructor(parts: MemberMetricsParts) {
    this.#parts = parts;
    this.#startMs = parts.tasks.wallMs();
  }

  start(): void {
    this.#read();
    this.#parts.tasks.every(SERIES_HOUR_STEP_MS, () => this.#read());
  }

  /** Returns this member's state. Its lag is left out, since that takes the other members' states to compute. */
  state(): MessageShape<typeof MemberStateSchema> {
    const { raft, memberId, membership } = this.#parts;
    const { usage, statistics, sizes, appliedIndex } = this.#parts.sources();
    const { memorySize, certificateEndMs, backup, autopilotEvents, peerLatencies = [] } = this.#parts.host();
    const member = membership.get(memberId);
    const isLearner = member?.isLearner ?? false;
    return create(MemberStateSchema, {
      memberId,
      name: member?.name,
      role: isLearner ? Role.LEARNER : ROLES[raft.role],
      isUp: true,
      isLearner,
      conditions: JSON.stringify(this.#parts.conditions()),
      clientUrls: [...member?.clientUrls ?? []],
      version: ETCD_VERSION,
      isKeelson: true,
      keelsonVersion: KEELSON_VERSION,
      syncP99Ms: this.#recent.quantile(statistics.walSyncSeconds, 0.99) * 1000,
      dataSize: BigInt(usage.quotaUsed),
      fileSize: BigInt(sizes.total),
      memorySize: BigInt(memorySize),
      callsPerSecond: this.#latest[READING_NAMES.indexOf("calls_per_second")] || 0,
      certificateEndMs: BigInt(certificateEndMs),
      startMs: BigInt(Math.round(this.#startMs)),
      nowMs: BigInt(Math.round(this.#parts.tasks.wallMs())),
      peerLatencies: peerLatencies.filter((peer) => membership.get(peer.memberId) !== undefined)
        .map(({ memberId, seconds }) => ({ memberId, p99Ms: this.#recent.quantile(seconds, 0.99) * 1000 })),
      connectedIds: [memberId, ...this.#parts.activePeerIds()],
      leaderId: raft.leader,
      commitIndex: BigInt(raft.commitIndex),
      appliedIndex: BigInt(appliedIndex),
      quotaSize: BigInt(Math.max(0, usage.quotaLimit)),
      autopilot: autopilotEvents && {
        events: autopilotEvents.toReversed().map(({ timeMs, text, isRefusal }) => ({
          timeMs: BigInt(Math.round(timeMs)),
          text,
          severity: isRefusal ? Severity.WARNING : Severity.UNSPECIFIED,
        })),
      },
      backup: backup && {
        isOnDuty: backup.isOnDuty,
        isEmpty: backup.isEmpty,
        isForeign: backup.obstacle !== undefined,
        timeline: backup.timeline,
        location: backup.location,
        keyFile: backup.keyFile,
        directoryId: backup.directoryId,
        failureCount: BigInt(backup.failureCount),
        firstMs: BigInt(Math.round(backup.firstMs)),
        restorableMs: BigInt(Math.round(backup.restorableMs)),
        lagMs: BigInt(Math.round(backup.lagMs)),
        baseMs: BigInt(Math.round(backup.baseMs)),
        verifiedMs: BigInt(Math.round(backup.verifiedMs)),
      },
    });
  }

  /** Returns the metric series of the last hour, or of the last day. */
  series(isDay: boolean): MessageInitShape<typeof SeriesResponseSchema> {
    const { startMs, stepMs, lines } = this.#series.view(isDay);
    const { memberId } = this.#parts;
    return {
      startMs: BigInt(Math.round(startMs)),
      stepMs: BigInt(stepMs),
      lines: lines.map(({ name, values }) => ({ name, memberId, values })),
    };
  }

  #read(): void {
    const { tasks, host, sources } = this.#parts;
    const now = { ...sources(), host: host() };
    this.#latest = this.#readings.read(tasks.monotonicMs(), now);
    this.#recent.step(now.statistics.walSyncSeconds);
    for (const { seconds } of now.host.peerLatencies ?? []) this.#recent.step(seconds);
    this.#series.add(tasks.wallMs(), this.#latest);
  }
}
