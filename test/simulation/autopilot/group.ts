/**
 * A Raft group, reduced to what the autopilot can observe. An entry commits at once on the leader and the members that it
 * reaches, if those are a quorum. Raft itself is the subject of the main simulation.
 */

import type { ListedMember } from "../../../src/cluster/autopilot/mod.ts";

export interface Configuration {
  readonly members: readonly ListedMember[];
  readonly removed: readonly string[];
}

export class Group {
  readonly id: string;
  /** The configuration after each committed entry. */
  readonly log: Configuration[];
  leaderId: string | undefined;

  constructor(id: string, members: readonly ListedMember[]) {
    this.id = id;
    this.log = [{ members, removed: [] }];
  }

  get current(): Configuration {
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
}

export function isQuorum(count: number, voterCount: number): boolean {
  return count > voterCount / 2;
}
