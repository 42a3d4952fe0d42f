/** Tells the operator which peers a member waits for, and why it cannot reach them. */

import type { Clock } from "../io/clock.ts";
import type { Logger } from "../io/log.ts";
import { Level, type Member } from "../member/mod.ts";
import { CAPACITY_TEXTS } from "../base/capacity_texts.ts";
import { idText, quorumOf } from "../cluster/membership/mod.ts";
import type { PeerStatistics } from "../cluster/peer/mod.ts";

const LOOK_MS = 500;
/** Members that start together find each other within this time, and log nothing. */
const FIRST_WARNING_MS = 2000;
const WARNING_INTERVAL_MS = 30_000;

export interface QuorumWatchParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly member: Pick<Member, "id" | "members" | "onLeaderLost"> & {
    readonly capacity: Pick<Member["capacity"], "isBehind" | "disk">;
    readonly raftStatus: Pick<Member["raftStatus"], "leader">;
  };
  readonly peers: PeerStatistics;
}

/**
 * Waits for `ready`. Meanwhile it logs what the member waits for and passes that to `report`; afterwards it logs it
 * whenever the member has lost both its leader and its quorum.
 */
export async function awaitQuorum(
  parts: QuorumWatchParts,
  ready: Promise<unknown>,
  report: (reason: string) => void,
): Promise<void> {
  const { clock, log, member } = parts;
  const warn = (message: string): boolean => {
    const shortfall = shortfallOf(parts);
    if (shortfall !== undefined) log.warn(message, { "local-member-id": idText(member.id), reason: shortfall });
    return shortfall !== undefined;
  };
  let warningDueMs = clock.monotonicMs() + FIRST_WARNING_MS;
  const timer = clock.every(LOOK_MS, () => {
    const shortfall = shortfallOf(parts);
    const reason = waitsForSpace(parts) ? CAPACITY_TEXTS.behind.text : "waiting for a leader, or catching up";
    report(shortfall === undefined ? reason : `waiting for a quorum: ${shortfall}`);
    const nowMs = clock.monotonicMs();
    if (nowMs >= warningDueMs && warn("waiting for a quorum before serving clients")) {
      warningDueMs = nowMs + WARNING_INTERVAL_MS;
    }
  });
  try {
    await ready;
  } finally {
    timer.cancel();
  }
  warningDueMs = 0;
  member.onLeaderLost(() => {
    const nowMs = clock.monotonicMs();
    if (nowMs >= warningDueMs && warn("waiting for a quorum")) warningDueMs = nowMs + WARNING_INTERVAL_MS;
  });
}

/** A member that needs a snapshot is sent no appends that it could drop, but a full disk cannot take the snapshot either. */
function waitsForSpace({ member: { capacity, raftStatus } }: QuorumWatchParts): boolean {
  return capacity.isBehind || (capacity.disk >= Level.FULL && raftStatus.leader !== 0n);
}

/** Undefined if the member reaches a quorum, or does not know its cluster yet. */
function shortfallOf({ member, peers }: QuorumWatchParts): string | undefined {
  const voters = member.members.filter(({ isLearner }) => !isLearner);
  const known = new Map(peers.entries());
  const missing = voters.filter(({ id }) => id !== member.id && !known.get(id)?.isActive);
  const [upCount, neededCount] = [voters.length - missing.length, quorumOf(voters.length)];
  if (missing.length === 0 || upCount >= neededCount) return undefined;
  const names = missing.map(({ id, name, peerUrls }) => {
    // Without the request that failed, which repeats the URL.
    const cause = known.get(id)?.lastFailure?.replace(/^(?:GET|POST) \S+: /, "");
    return `${name || idText(id)} at ${peerUrls.join(",")}${cause === undefined ? "" : ` (${cause})`}`;
  });
  return `${upCount} of ${voters.length} members up, ${neededCount} needed; missing: ${names.join(", ")}`;
}
