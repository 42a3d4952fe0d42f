/**
 * A Raft group, reduced to what the autopilot can observe. An entry commits at once on the leader and the members that it
 * reaches, if those are a quorum. Raft itself is the subject of the main simulation.
 */

import { ancestorsAfter, type ClusterHistory, type ListedMember } from "../../../src/cluster/membership/mod.ts";
import type { Process } from "./machine.ts";

export interface Configuration {
  readonly members: readonly ListedMember[];
  readonly removed: readonly string[];
}

/** The state after a committed entry. */
export interface Entry extends Configuration {
  readonly term: number;
  /** Every client's write up to here, also those of ancestors. Each has an ID of its own. */
  readonly writes: readonly string[];
}

export class Group {
  readonly history: ClusterHistory;
  readonly log: Entry[];
  /** The group that this one was restored, recovered or branched from. */
  readonly parent: Group | undefined;
  /** How far each member has acknowledged the log to the present leader. */
  readonly matches = new Map<string, number>();
  leader: Process | undefined;
  term: number;

  constructor(history: ClusterHistory, log: Entry[], parent?: Group) {
    this.history = history;
    this.log = log;
    this.parent = parent;
    this.term = log.at(-1)!.term;
  }

  static found(clusterId: string, members: readonly ListedMember[]): Group {
    return new Group({ clusterId, marks: {}, ancestors: [] }, [{ members, removed: [], term: 1, writes: [] }]);
  }

  get id(): string {
    return this.history.clusterId;
  }

  /** The same for all groups that have a common ancestor. */
  get root(): Group {
    return this.parent?.root ?? this;
  }

  get current(): Entry {
    return this.log.at(-1)!;
  }

  get voters(): ListedMember[] {
    return this.current.members.filter(({ isLearner }) => !isLearner);
  }

  member(id: string): ListedMember | undefined {
    return this.current.members.find((member) => member.id === id);
  }

  /** The current configuration with one member changed. */
  changed(id: string, change: Partial<ListedMember>): Configuration {
    const { members, removed } = this.current;
    return { removed, members: members.map((member) => member.id === id ? { ...member, ...change } : member) };
  }

  /** What a restore or `recover` makes of the first `index` entries. */
  restored(index: number, clusterId: string, member: ListedMember, ms: number): Group {
    const { term, writes, members } = this.log[index - 1];
    const fork = { term, index, revision: writes.length + 1, ms, memberIds: members.map(({ id }) => id) };
    const history = { clusterId, marks: {}, ancestors: ancestorsAfter(this.history, fork) };
    return new Group(history, [{ members: [member], removed: [], term: 1, writes }], this);
  }

  /** What a reverted disk continues by itself, under the same identity. */
  branch(index: number): Group {
    return new Group(this.history, this.log.slice(0, index), this);
  }

  /** The last entry up to `index` that is a write; 1 if there is none. */
  lastWrite(index: number): number {
    const { length } = this.log[index - 1].writes;
    return this.log.findIndex(({ writes }) => writes.length === length) + 1;
  }
}

export function isQuorum(count: number, voterCount: number): boolean {
  return count > voterCount / 2;
}
