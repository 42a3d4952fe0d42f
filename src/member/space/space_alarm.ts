import { formatSize } from "../../base/text/size.ts";
import { AlarmType } from "../../state/keyspace/mod.ts";
import { alarmRequest, type Common } from "../common/mod.ts";

export type SpaceAlarmParts = Pick<Common, "log" | "keyspace" | "memberId" | "membership" | "propose">;

/** This member's NOSPACE alarm, raised and cleared through the log like any other change. */
export class SpaceAlarm {
  readonly #parts: SpaceAlarmParts;
  /** The callbacks that wait for the alarm proposal in flight; empty if there is none. */
  readonly #waiting: (() => void)[] = [];

  constructor(parts: SpaceAlarmParts) {
    this.#parts = parts;
  }

  get isRaised(): boolean {
    const { keyspace, memberId } = this.#parts;
    return keyspace.alarms.isRaisedBy(memberId, AlarmType.NOSPACE);
  }

  /** The members whose alarms this one may clear: itself, and those that were removed or lost in a restore. */
  get clearable(): bigint[] {
    const { keyspace, memberId, membership } = this.#parts;
    return keyspace.alarms.list(AlarmType.NOSPACE).map((alarm) => alarm.memberId)
      .filter((id) => id === memberId || membership.get(id) === undefined);
  }

  /**
   * Raises the alarm and calls `done` when that is decided: a client that is refused for lack of space learns it after
   * the alarm is raised, as from etcd. Requests that come meanwhile share one proposal, and need none once it is
   * raised.
   */
  raise(done: () => void): void {
    if (this.isRaised) return done();
    this.#waiting.push(done);
    if (this.#waiting.length > 1) return;
    // A failed proposal leaves the alarm unchanged. The next request that finds no space tries again.
    this.#parts.propose(...alarmRequest("ACTIVATE", "NOSPACE", this.#parts.memberId), () => {
      for (const callback of this.#waiting.splice(0)) callback();
    });
  }

  /** Raises the alarm after an entry has exceeded the quota. Calls `done` once the entry's client may be told. */
  onExceeded(done: () => void): void {
    const { keyspace, log } = this.#parts;
    const { alarms, quota } = keyspace;
    // If an alarm is already raised, that alarm refused the entry, and the quota was not checked.
    if (alarms.isRaised(AlarmType.NOSPACE)) return done();
    if (this.#waiting.length === 0) {
      log.warn("message exceeded backend quota; raising alarm", {
        "quota-size-bytes": quota.limit,
        "quota-size": formatSize(quota.limit),
        error: "etcdserver: no space",
      });
    }
    this.raise(done);
  }

  clear(memberId: bigint, done: () => void): void {
    this.#parts.propose(...alarmRequest("DEACTIVATE", "NOSPACE", memberId), done);
  }
}
