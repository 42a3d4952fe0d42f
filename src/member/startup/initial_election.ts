import { idText } from "../../cluster/membership/mod.ts";
import type { Common } from "../common/mod.ts";
import type { Loop } from "../loop/mod.ts";
import type { Peers } from "../cluster/mod.ts";

export interface InitialElectionParts extends Pick<Common, "clock" | "log" | "memberId"> {
  readonly electionTicks: number;
  readonly peers: Peers;
  readonly loop: Loop;
}

/** Like etcd, a starting member checks every 50 ms, for 5 s, whether it can reach its peers. */
const LOOK_MS = 50;
const LOOKS = 100;

/**
 * Fast-forwards the election timer once peers are reachable, as etcd does. A starting member then waits only about two
 * heartbeats for a leader, instead of a whole election timeout.
 */
export function advanceElection({ clock, log, memberId, electionTicks, peers, loop }: InitialElectionParts): void {
  log.info("starting initial election tick advance", { "election-ticks": electionTicks });
  let looks = 0;
  const timer = clock.every(LOOK_MS, () => {
    const { activeCount } = peers;
    if (activeCount < 2 && ++looks < LOOKS && !loop.isStopped) return;
    timer.cancel();
    if (activeCount < 2 || loop.isStopped) return;
    log.info("initialized peer connections; fast-forwarding election ticks", {
      "local-member-id": idText(memberId),
      "active-remote-members": activeCount,
    });
    for (let i = 0; i < electionTicks - 2; i++) loop.tick();
  });
}
