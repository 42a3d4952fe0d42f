/**
 * The chart's preStop hook. Before Kubernetes 1.37, the StatefulSet controller begins a rolling update of parallel pods by
 * deleting the highest one, even if another is down, and it does not consult the disruption budget. The member of a deleted
 * pod runs until this hook ends.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { type Caller, EtcdError } from "../../client/mod.ts";
import { Cluster, type Init, Lease, type Member, type Method } from "../../client/messages/mod.ts";
import { type ClientSettings, openCaller, openSession } from "../../connection/mod.ts";
import { ExitCode, type Invocation } from "../../terminal/command_line/mod.ts";

const POLL_MS = 1000;
const REQUEST_MS_MAX = 3000;
/** Longer than an election. After it there is no quorum to protect, and stopping the member may be the repair. */
const NO_QUORUM_MS_MAX = 15_000;
/** Longer than a round of requests that all time out. */
const WAITING_TTL_SECONDS = 15;

export async function waitUntilSpare(invocation: Invocation): Promise<number> {
  const { settings, caller } = await openSession(invocation, false);
  const { console } = invocation;
  const end = (reason: string): number => {
    console.out(`The member may stop: ${reason}.\n`);
    return ExitCode.SUCCESS;
  };
  let lastReport = "";
  for (
    let quorumSeenMs = performance.now();
    performance.now() - quorumSeenMs < NO_QUORUM_MS_MAX;
    await sleep(POLL_MS)
  ) {
    const list = await attempt(caller, Cluster.memberList, { linearizable: true });
    if (list === undefined) continue;
    quorumSeenMs = performance.now();
    const ownId = list.header!.member_id;
    const voters = list.members.filter(({ isLearner }) => !isLearner);
    const others = voters.filter(({ ID }) => ID !== ownId);
    if (others.length === voters.length) return end("it is not a voter");
    if (others.length === 0) return end("it is the only voter");

    const serving = await Promise.all(others.map((member) => isServing(member, settings)));
    const down = others.filter((_, index) => !serving[index]);
    // Two voters have no fault tolerance to wait for.
    if (down.length === 0 || 2 * (others.length - down.length) > voters.length) {
      await attempt(caller, Lease.revoke, { ID: waitingLeaseOf(ownId) });
      return end(`${others.length - down.length} of the ${others.length} other voters are serving`);
    }
    await markWaiting(caller, ownId);
    if ((await Promise.all(others.map(({ ID }) => isWaiting(caller, ID)))).includes(true)) {
      return end("another voter that the quorum needs is being stopped too");
    }
    const report = `The quorum needs this member. Waiting for ${down.map(({ name }) => name).sort().join(", ")}.\n`;
    if (report !== lastReport) console.out(lastReport = report);
  }
  return end(`it has not reached a quorum for ${NO_QUORUM_MS_MAX / 1000} s`);
}

/** A linearizable request succeeds only on a member that has caught up with the leader. */
async function isServing({ ID, clientURLs }: Member, settings: ClientSettings): Promise<boolean> {
  if (clientURLs.length === 0) return false;
  const caller = openCaller({ ...settings, endpoints: clientURLs, dialTimeoutMs: 0 });
  const list = await attempt(caller, Cluster.memberList, { linearizable: true }).finally(() => caller.close());
  // A member that has lost its disk comes back at the same URL with another ID.
  return list?.header?.member_id === ID;
}

/**
 * An update deletes one pod at a time, but uninstalling deletes all, and the last quorum would wait for the others forever.
 * So a waiting hook holds a lease that the other hooks can find. It has no key, and so changes no revision.
 */
function waitingLeaseOf(memberId: bigint): bigint {
  return BigInt.asUintN(63, memberId);
}

async function markWaiting(caller: Caller, memberId: bigint): Promise<void> {
  const ID = waitingLeaseOf(memberId);
  if (await isWaiting(caller, memberId)) await attempt(caller, Lease.keepAlive, { ID });
  else await attempt(caller, Lease.grant, { ID, TTL: BigInt(WAITING_TTL_SECONDS) });
}

async function isWaiting(caller: Caller, memberId: bigint): Promise<boolean> {
  return ((await attempt(caller, Lease.timeToLive, { ID: waitingLeaseOf(memberId) }))?.TTL ?? 0) > 0;
}

/** Undefined: the request failed. */
async function attempt<Request, Response>(
  caller: Caller,
  method: Method<Request, Response>,
  request: Init<Request>,
): Promise<Response | undefined> {
  try {
    return await caller.call(method, request, { signal: AbortSignal.timeout(REQUEST_MS_MAX) });
  } catch (error) {
    if (error instanceof EtcdError) return undefined;
    throw error;
  }
}
