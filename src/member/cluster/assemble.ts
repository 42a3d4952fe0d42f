/** Assembles the parts that work with other members. */

import { ETCD_VERSION } from "../../base/version.ts";
import type { Common } from "../common/mod.ts";
import { type Checkpointer, storageVersionOf } from "../database/mod.ts";
import { hashStore, type IntegritySubsystem, positioned } from "../integrity/mod.ts";
import { OwnMembership, type OwnMembershipParts } from "./own_membership.ts";
import { PeerService, type PeerServiceParts } from "./peer_service.ts";
import type { PeerClient } from "./peer_client.ts";
import { Peers, type PeersParts } from "./peers.ts";
import { Promotions } from "./promotions.ts";
import { Reconfiguration, type ReconfigurationParts } from "./reconfiguration.ts";
import { Versions } from "./versions.ts";

export interface ClusterLinks
  extends
    Pick<PeersParts, "onGone" | "makeSpace" | "onNoSpace">,
    Pick<ReconfigurationParts, "learnerProgress">,
    Pick<
      PeerServiceParts,
      | "renewLease"
      | "serveBatch"
      | "whenQueryable"
      | "isAdministrator"
      | "state"
      | "series"
      | "load"
      | "clients"
      | "lastRenewals"
      | "secretUse"
      | "revisionAt"
      | "capacity"
      | "tokens"
    >,
    Pick<OwnMembershipParts, "onConfState" | "onRemoved"> {
  readonly checkpointer: Checkpointer;
  readonly integrity: IntegritySubsystem;
  readonly peerClient: PeerClient;
}

export interface ClusterSubsystem {
  readonly peerClient: PeerClient;
  readonly peers: Peers;
  readonly reconfiguration: Reconfiguration;
  readonly promotions: Promotions;
  readonly ownMembership: OwnMembership;
  /** The cluster version, and downgrades. */
  readonly versions: Versions;
}

export function assembleCluster(common: Common, links: ClusterLinks): ClusterSubsystem {
  const { options, clock, raft, keyspace, membership, replica } = common;
  const { integrity, peerClient } = links;
  const { transport } = options;
  const peers: Peers = new Peers({
    ...common,
    makeSpace: links.makeSpace,
    onNoSpace: links.onNoSpace,
    transport,
    lastIndex: () => raft.log.lastIndex,
    term: () => raft.term,
    commitIndex: () => raft.commitIndex,
    matchOf: (id) => raft.progress.progressOf(id)?.match ?? 0,
    onGone: links.onGone,
    admits: (id) => integrity.firstContact.admits(id),
    forkGuard: integrity.forkGuard,
    snapshots: common.directory.snapshots,
    openSnapshot: integrity.openSnapshot,
    origin: () => integrity.firstContact.report(undefined),
    onRemoved: () => ownMembership.onToldOfRemoval(),
    respond: (request) => service.respond(request),
  });
  const reconfiguration = new Reconfiguration({
    ...common,
    isStrict: options.strictReconfigCheck ?? true,
    sha1: (data) => options.crypto.sha1(data),
    nextId: () => common.ids.next(),
    wallMs: () => clock.wallMs(),
    isActiveSince: (id, sinceMs) => peers.isActiveSince(id, sinceMs),
    learnerProgress: links.learnerProgress,
    askConnections: async (id) => {
      const state = await peerClient.state(id);
      if (!state?.connectedIds.length) return undefined;
      return { connectedIds: state.connectedIds, uptimeMs: Number(state.nowMs - state.startMs) };
    },
  });
  const promotions = new Promotions({
    ...common,
    leader: () => raft.leader,
    promote: (id, settle) => reconfiguration.promote(id, settle),
    ask: (to, id, token, timeoutMs) => peerClient.promote(to, id, token, timeoutMs),
  });
  const service = new PeerService({
    ...common,
    ...links,
    promote: (id, token, settle) => promotions.begin(id, token, settle),
    hashKv: (revision, settle) => hashStore(common, keyspace.store, "hashKv", revision, settle),
    hashRows: (revision, settle) => hashStore(common, keyspace.store, "hashRows", revision, settle),
    position: () =>
      new Promise((resolve) =>
        replica.whenWhole(() => resolve(positioned(keyspace.store, replica.appliedIndex).position))
      ),
    origin: (inviter) => integrity.firstContact.report(inviter),
    repair: () => integrity.quarantine.onReport(),
    sendDatabase: (to) => peers.sendDatabase(to),
    changeWatch: (request) => peerClient.watchRelay.respond(request),
    claim: (request) => peerClient.claimRelay.respond(request),
    ledger: () => peerClient.ledgerExchange.respond(),
    storageVersion: () => storageVersionOf(membership.clusterVersion),
  });
  const ownMembership = new OwnMembership({ ...common, ...links, peers, reconfiguration });
  const versions = new Versions({
    ...common,
    memberVersions: () => peers.versions(ETCD_VERSION),
    saveState: () => links.checkpointer.saveNow(),
    downgradeCheckMs: options.downgradeCheckMs ?? 5000,
  });
  return { peerClient, peers, reconfiguration, promotions, ownMembership, versions };
}
