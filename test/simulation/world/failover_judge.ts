/**
 * Judges the writes of a life of failovers.ts.
 *
 * Safety holds for every write, whatever has happened:
 * 1. A write is applied at most once: exactly once if it was acknowledged, and never if it was refused.
 * 2. It is not proposed after its caller has left, nor applied behind a change of its user's password.
 *
 * The promises of docs/consistency.md hold for every write at a member that was not faulty meanwhile:
 * 3. It succeeds, unless its caller has left.
 * 4. It is applied after the earlier writes of its client.
 */

import { latin1, utf8 } from "../../../src/base/bytes.ts";
import { NO_ROW, RecordView } from "../../../src/state/mvcc/mod.ts";
import { INVALID_TOKEN, TOO_MANY_REQUESTS, type Write } from "./failover_writer.ts";
import { type Machine, TICK_MS } from "./machine.ts";
import type { World } from "./world.ts";

/** A time in which an event has taken a member out of service. It lasts until the member must have recovered. */
interface FaultyPeriod {
  readonly machine: Machine;
  readonly startMs: number;
  endMs: number;
}

export class FailoverJudge {
  readonly #world: World;
  readonly #faultyPeriods: FaultyPeriod[] = [];
  /** The revision of the store after each password was replaced, at the latest. */
  readonly #replacedRevisions = new Map<string, number>();
  /** When Raft was given each key. */
  readonly #proposedMs = new Map<string, number[]>();

  constructor(world: World) {
    this.#world = world;
    world.onPropose = ({ machine }, data) => {
      const key = /m\d\/\d+/.exec(latin1(data))?.[0];
      if (!key?.startsWith(machine.name)) return;
      this.#proposedMs.set(key, [...this.#proposedMs.get(key) ?? [], world.scheduler.nowMs]);
    };
  }

  markFaulty(machine: Machine): void {
    this.#faultyPeriods.push({ machine, startMs: this.#world.scheduler.nowMs, endMs: Infinity });
  }

  isFaulty(machine: Machine): boolean {
    return this.#faultyPeriods.some((period) => period.machine === machine && period.endMs === Infinity);
  }

  markAllRecovered(): void {
    for (const period of this.#faultyPeriods) period.endMs = Math.min(period.endMs, this.#world.scheduler.nowMs);
  }

  onPasswordReplaced(password: string, revision: number): void {
    this.#replacedRevisions.set(password, revision);
  }

  /** Judges one client's writes, in the order in which it sent them. The leader must have applied all that is committed. */
  judge(writes: readonly Write[]): void {
    const world = this.#world;
    let previous: { readonly key: string; readonly revision: number } | undefined;
    for (const write of writes) {
      const { key, end, canceledMs } = write;
      const record = this.#recordOf(key);
      const harm = this.#harmOf(write, record);
      if (harm !== undefined) world.violation(`${key} ${harm}`);
      const isRepeated = (this.#proposedMs.get(key)?.length ?? 0) > 1;
      if (isRepeated) world.coverage.count("failovers: repeated writes");
      if (canceledMs !== undefined || this.#wasAtFaultyMember(write)) continue;
      if (end === undefined || end.error !== undefined) {
        world.violation(`${key} has failed at a healthy member: ${end?.error ?? "its process has ended"}`);
      } else if (record !== undefined) {
        const revision = record.modRevision;
        if (previous !== undefined && previous.revision > revision) {
          world.violation(`${key} was applied before ${previous.key}`);
        }
        previous = { key, revision };
        world.coverage.count(`failovers: ${isRepeated ? "repeated writes" : "writes"} in order`);
      }
    }
  }

  /** Says which rule of safety the write has broken, if any. `record` is undefined if the write was not applied. */
  #harmOf({ key, end, password, canceledMs = Infinity }: Write, record: RecordView | undefined): string | undefined {
    const [firstMs = 0, ...repeatedMs] = this.#proposedMs.get(key) ?? [];
    if (repeatedMs.some((ms) => ms > canceledMs)) return "was proposed again after its caller had left";
    if (firstMs > canceledMs + 2 * TICK_MS) return "was proposed long after its caller had left";
    const isAcknowledged = end !== undefined && end.error === undefined;
    if (record === undefined) return isAcknowledged ? "was acknowledged, and is lost" : undefined;
    if (end?.error === TOO_MANY_REQUESTS || end?.error === INVALID_TOKEN) return "was refused, and is applied";
    if (record.version !== 1) return `was applied ${record.version} times`;
    const isRevoked = record.modRevision > (this.#replacedRevisions.get(password) ?? Infinity);
    return isRevoked ? "was applied with a revoked token" : undefined;
  }

  #wasAtFaultyMember({ process, beganMs, end }: Write): boolean {
    // A write has no end if its process has ended first.
    const endedMs = end?.ms ?? process.endedMs;
    return this.#faultyPeriods.some(({ machine, startMs, endMs }) =>
      machine === process.machine && startMs <= endedMs && beganMs <= endMs
    );
  }

  #recordOf(key: string): RecordView | undefined {
    const { store } = this.#world.leaderMachine()!.process!.member!.keyspace;
    const row = store.getRow(utf8(key), 0);
    if (row === NO_ROW) return undefined;
    const record = new RecordView();
    store.readRecord(row, record);
    return record;
  }
}
