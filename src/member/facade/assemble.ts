/** Assembles `StateFacade` and the components that it depends on. */

import { NO_MEMBER } from "../../cluster/raft/mod.ts";
import type { RevisionAtResponse } from "../../gen/keelson/v1/inspect_pb.ts";
import { HeaderIdentity } from "../../transport/wire/mod.ts";
import type { ClusterSubsystem } from "../cluster/mod.ts";
import type { Common } from "../common/mod.ts";
import { hashStore, hashWhole } from "../integrity/mod.ts";
import type { Requests } from "../loop/mod.ts";
import type { SpaceSubsystem } from "../space/mod.ts";
import { AppliedOperations } from "./applied_operations.ts";
import { LeaseDuties } from "../leases/mod.ts";
import { recordsOf, RevisionTimes } from "../times/mod.ts";
import { ResponseHeaders } from "./response_headers.ts";
import { StateFacade, type StateFacadeParts } from "./state_facade.ts";

export interface FacadeLinks extends Pick<StateFacadeParts, "timeline" | "tokens" | "history"> {
  readonly space: SpaceSubsystem;
  readonly cluster: ClusterSubsystem;
  readonly leadership: { readonly isConfirmed: boolean; readonly canReadAlone: boolean };
  readonly requests: Requests;
  /** Resolves once the WAL durably has the entries that are applied now. */
  readonly whenDurable: () => Promise<unknown>;
}

export interface FacadeSubsystem {
  readonly facade: StateFacade;
  readonly leaseDuties: LeaseDuties;
  readonly headers: ResponseHeaders;
  readonly revisionTimes: RevisionTimes;
  /** Returns the revisions that this member has recorded around a time, without asking its peers. */
  readonly revisionAt: (ms: number) => RevisionAtResponse;
  readonly appliedOperations: AppliedOperations;
}

export function assembleFacade(common: Common, links: FacadeLinks): FacadeSubsystem {
  const { options, raft, replica, keyspace } = common;
  const { space, cluster: { peerClient, versions }, leadership, requests } = links;
  const hasLeader = (): boolean => raft.leader !== NO_MEMBER;
  const duties = new LeaseDuties({
    ...common,
    isConfirmed: () => leadership.isConfirmed,
    isCaughtUp: () => leadership.canReadAlone || replica.appliedIndex >= raft.commitIndex,
    proposeAsLeader: requests.proposeAsLeader,
    isHandingOver: () => raft.transferee !== NO_MEMBER,
    confirmLeadership: requests.confirmLeadership,
    peerClient,
    electionTimeoutMs: options.electionTicks * options.tickMs,
  });
  const headers = new ResponseHeaders(new HeaderIdentity(common.clusterId, common.memberId), () => raft.term);
  const facade = new StateFacade({
    ...common,
    timeline: links.timeline,
    tokens: links.tokens,
    history: links.history,
    capacity: space.capacity,
    access: options,
    crypto: options.crypto,
    entropy: options.entropy,
    requests,
    duties,
    headers,
    compactions: space.compactions,
    spaceAlarm: space.alarm,
    hasLeader,
    hash: (settle) => hashWhole(common, settle),
    hashKv: (revision, settle, isCancelled) =>
      hashStore(common, keyspace.store, "hashKv", revision, settle, isCancelled),
  });
  const revisionTimes = new RevisionTimes({
    ...common,
    disk: options.disk,
    path: `${options.dataDirectory}/member/times`,
    revision: () => keyspace.store.revision,
    whenDurable: links.whenDurable,
    isFollowing: () => hasLeader() && !common.impairments.active.some(({ isUncounted }) => isUncounted),
    catchUp: (settle) => requests.linearizableRead((error) => settle(error === undefined)),
  });
  const appliedOperations = new AppliedOperations({
    ...common,
    duties,
    versions,
    namespaces: facade.namespaces,
    onAccessChanged: () => facade.onAccessChanged(),
    warningApplyMs: options.warningApplyMs,
  });
  const revisionAt = (ms: number) => recordsOf(revisionTimes.around(ms), common.clock.wallMs());
  return { facade, leaseDuties: duties, headers, revisionTimes, revisionAt, appliedOperations };
}
