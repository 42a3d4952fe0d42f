/** Recent events of the cluster, as this member has seen them since it started. */

import { Severity } from "../../gen/keelson/v1/inspect_pb.ts";
import type { Clock } from "../../io/clock.ts";
import type { Member } from "../../member/mod.ts";
import { idText } from "../../cluster/membership/mod.ts";

/** The interval at which the member's state is polled. A state that lasts for less time may be missed. */
const LOOK_INTERVAL_MS = 500;
const EVENTS_MAX = 50;

export interface ClusterEvent {
  readonly timeMs: bigint;
  readonly text: string;
  readonly severity: Severity;
}

interface MemberView {
  readonly name: string;
  readonly isLearner: boolean;
  readonly isConnected: boolean;
}

interface View {
  readonly leader: bigint;
  readonly term: number;
  readonly members: ReadonlyMap<bigint, MemberView>;
  /**
   * Texts such as "NOSPACE on m1", by alarm type and member ID. They are kept because a removed member's name is lost.
   */
  readonly alarms: ReadonlyMap<string, string>;
}

/** Detects events by polling the member's state, so that no code on the request path has to report them. */
export class ClusterEvents {
  readonly #member: Member;
  readonly #clock: Clock;
  readonly #isConnected: (id: bigint) => boolean;
  readonly #events: ClusterEvent[] = [];
  #view: View;

  /** `clock` is a TaskGroup, which cancels its own timers, so this class never cancels the polling timer. */
  constructor(member: Member, clock: Clock, isConnected: (id: bigint) => boolean) {
    this.#member = member;
    this.#clock = clock;
    this.#isConnected = isConnected;
    this.#add(`${member.name} started`);
    this.#view = { ...this.#viewNow(), leader: 0n, alarms: new Map() };
    clock.every(LOOK_INTERVAL_MS, () => this.#look());
  }

  /** Returns the recent events, newest first. */
  recent(): ClusterEvent[] {
    this.#look();
    return this.#events.toReversed();
  }

  #viewNow(): View {
    const { id: ownId, members, raftStatus: { leader, term }, facade } = this.#member;
    const views = new Map(members.map(({ id, name, isLearner }) => [
      id,
      { name: name || idText(id), isLearner, isConnected: id === ownId || this.#isConnected(id) },
    ]));
    const alarms = new Map(facade.alarms.map(({ name, memberId }) => {
      const key = `${name} ${memberId}`;
      return [key, this.#view?.alarms.get(key) ?? `${name} on ${views.get(memberId)?.name ?? idText(memberId)}`];
    }));
    return { leader, term, members: views, alarms };
  }

  #look(): void {
    const before = this.#view;
    const now = this.#view = this.#viewNow();
    for (const [id, member] of now.members) this.#compareMember(before.members.get(id), member);
    for (const [id, { name }] of before.members) if (!now.members.has(id)) this.#add(`${name} was removed`);
    if (now.leader === 0n) {
      if (before.leader !== 0n) this.#add("The leader was lost", Severity.PROBLEM);
    } else if (now.leader !== before.leader || now.term !== before.term) {
      this.#add(`${now.members.get(now.leader)?.name ?? idText(now.leader)} is the leader in term ${now.term}`);
    }
    for (const [key, alarm] of now.alarms) {
      if (!before.alarms.has(key)) this.#add(`Alarm ${alarm} was raised`, Severity.PROBLEM);
    }
    for (const [key, alarm] of before.alarms) if (!now.alarms.has(key)) this.#add(`Alarm ${alarm} was disarmed`);
  }

  #compareMember(before: MemberView | undefined, { name, isLearner, isConnected }: MemberView): void {
    if (before === undefined) return this.#add(`${name} was added as a ${isLearner ? "learner" : "voter"}`);
    if (before.isLearner && !isLearner) this.#add(`${name} was promoted to a voter`);
    if (before.isConnected && !isConnected) this.#add(`${name} became unreachable`, Severity.WARNING);
    if (!before.isConnected && isConnected) this.#add(`${name} connected`);
  }

  #add(text: string, severity: Severity = Severity.UNSPECIFIED): void {
    this.#events.push({ timeMs: BigInt(Math.round(this.#clock.wallMs())), text, severity });
    if (this.#events.length > EVENTS_MAX) this.#events.shift();
  }
}
