/** Heartbeats and timeouts. */

import { campaignByTimeout, checkQuorum } from "./election.ts";
import { heartbeatContext } from "./read_index.ts";
import { broadcastHeartbeat } from "./sending.ts";
import type { State } from "./state.ts";
import { abortTransfer } from "./transfer.ts";

/** A reluctant member (see `Raft.isReluctant`) waits this many election timeouts before it campaigns. */
const RELUCTANT_TIMEOUTS = 5;

export function tick(state: State): void {
  state.electionElapsed++;
  if (state.role === "leader") tickLeader(state);
  else tickFollower(state);
}

function tickFollower(state: State): void {
  if (state.electionTimeout === 0) drawElectionTimeout(state);
  const timeout = state.isReluctant ? RELUCTANT_TIMEOUTS * state.electionTimeout : state.electionTimeout;
  if (!state.isPromotable || state.electionElapsed < timeout) return;
  state.electionElapsed = 0;
  campaignByTimeout(state);
}

/** Picks a random election timeout, so that members campaign at different times and votes are rarely split. */
function drawElectionTimeout(state: State): void {
  const { electionTicks, random } = state.settings;
  state.electionTimeout = electionTicks + random(electionTicks);
}

function tickLeader(state: State): void {
  const { electionTicks, heartbeatTicks } = state.settings;
  state.heartbeatElapsed++;
  if (state.electionElapsed >= electionTicks) {
    state.electionElapsed = 0;
    if (state.settings.checkQuorum) checkQuorum(state);
    // The other member has not taken over in time, so this leader takes proposals again.
    abortTransfer(state);
  }
  if (state.role !== "leader" || state.heartbeatElapsed < heartbeatTicks) return;
  state.heartbeatElapsed = 0;
  broadcastHeartbeat(state, heartbeatContext(state));
}
