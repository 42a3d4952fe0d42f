/** The member processes of one cluster. Interop, robustness and the benchmark extend it with their own operations. */
import { until } from "../harness/until.ts";
import { gateway } from "./gateway.ts";
import type { MemberProcess } from "./member.ts";

const LEADER_TIMEOUT_MS = 30_000;
const LEADER_POLL_MS = 20;
/** A member that is paused or cut off must not delay the search for the leader. */
const PROBE_TIMEOUT_MS = 1000;

export interface Status {
  readonly header: { readonly cluster_id: string; readonly member_id: string; readonly revision?: string };
  readonly leader?: string;
  readonly raftIndex?: string;
  readonly raftAppliedIndex?: string;
  readonly raftTerm?: string;
  readonly isLearner?: boolean;
  readonly version?: string;
  readonly storageVersion?: string;
  readonly dbSize?: string;
  readonly errors?: string[];
}

export class ProcessCluster<Member extends MemberProcess = MemberProcess> {
  readonly members: Member[];
  /** Sent with the requests of this object, once authentication is enabled. */
  token: string | undefined;

  constructor(members: Member[] = []) {
    this.members = members;
  }

  get endpoints(): string[] {
    return this.members.map((member) => member.endpoint);
  }

  /** Launches every member, and waits until all are ready. */
  async start(): Promise<void> {
    await Promise.all(this.members.map((member) => member.start()));
  }

  async stop(signal: "SIGTERM" | "SIGKILL" = "SIGKILL"): Promise<void> {
    await Promise.all(this.members.map((member) => member.stop(signal)));
  }

  status(member: Member, timeoutMs?: number): Promise<Status> {
    return gateway<Status>(member.url, "maintenance/status", {}, this.token, timeoutMs);
  }

  /** Waits until a member reports that it leads. If several do, returns the one with the highest term. */
  leader(timeoutMs: number = LEADER_TIMEOUT_MS): Promise<Member> {
    return until(() => this.#findLeader(), "a leader", { timeoutMs, pollMs: LEADER_POLL_MS });
  }

  logTail(): string {
    return this.members.map((member) => member.logTail()).join("");
  }

  async #findLeader(): Promise<Member | undefined> {
    const running = this.members.filter((member) => member.isRunning);
    const terms = await Promise.all(running.map(async (member) => {
      const status = await this.status(member, PROBE_TIMEOUT_MS).catch(() => undefined);
      return status !== undefined && status.leader === status.header.member_id ? Number(status.raftTerm) : 0;
    }));
    return running[terms.indexOf(Math.max(1, ...terms))];
  }
}

/** The value of `--initial-cluster`. */
export function initialCluster(members: readonly { readonly name: string; readonly peerUrl: string }[]): string {
  return members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
}
