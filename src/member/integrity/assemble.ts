/** Assembles corruption checks, quarantine and self-repair. */

import { hasServed } from "../../cluster/membership/mod.ts";
import { DiskError } from "../../io/disk.ts";
import { BoltError } from "../../storage/bolt/mod.ts";
import { alarmRequest, type Common } from "../common/mod.ts";
import type { PositionedSnapshot } from "../database/mod.ts";
import { agreeWithPeers } from "./agreement.ts";
import { CorruptionChecks } from "./corruption.ts";
import { Damage } from "./damage.ts";
import { FirstContact } from "./first_contact.ts";
import { ForkGuard } from "./fork_guard.ts";
import { hashStore } from "./kv_hash.ts";
import { Lineage } from "./lineage.ts";
import { Majority } from "./majority.ts";
import type { IntegrityLinks, IntegrityParts } from "./parts.ts";
import { positioned } from "./position.ts";
import { Quarantine } from "./quarantine.ts";
import { scrubDatabase } from "./scrub.ts";
import { StateRebuild } from "./state_rebuild.ts";

export interface IntegritySubsystem {
  readonly checks: CorruptionChecks;
  readonly lineage: Lineage;
  readonly firstContact: FirstContact;
  readonly forkGuard: ForkGuard;
  readonly quarantine: Quarantine;
  readonly rebuild: StateRebuild;
  readonly damage: Damage;
  /** Whether this member is in quarantine, or its database file is damaged and has not been rewritten yet. */
  readonly hasKnownDamage: () => boolean;
  /** Starts repairs, the scrub and the periodic checks. Call it once peers can be reached. */
  readonly start: () => void;
  /** Starts the first comparison with the peers. Call it once this member has joined its cluster. */
  readonly onReady: () => void;
  /** Opens a snapshot of the database. Rejects while this member is in quarantine. */
  readonly openSnapshot: () => Promise<PositionedSnapshot>;
}

export function assembleIntegrity(common: Common, links: IntegrityLinks): IntegritySubsystem {
  const started = Promise.withResolvers<void>();
  const parts = sharedParts(common, links, started.promise);
  const { options, tasks, memberId, settings, lineage } = parts;
  const majority = new Majority(parts);
  const rebuild = new StateRebuild(parts, majority);
  const damage: Damage = new Damage({
    ...parts,
    onLost: (value) => quarantine.onLost(value),
  });
  const quarantine = new Quarantine({ ...parts, majority, rebuild, damage });
  const report = (id: bigint) => id === memberId ? quarantine.onReport() : links.ask.repair(id);
  // Exclude peers whose Raft log has forked from this member's. Their data differs without being corrupt.
  const peerIds = () => parts.peerIds().filter((id) => !links.data.forkedPeers.has(id));
  const checks = new CorruptionChecks({ ...parts, peerIds, report });
  const firstContact = new FirstContact(parts);
  const forkGuard = new ForkGuard(parts, (id) => firstContact.admits(id));
  const start = (): void => {
    const { scrub } = options;
    started.resolve();
    checks.start();
    if (scrub && scrub.intervalMs > 0) tasks.run(() => scrubDatabase({ ...common, damage, settings: scrub }));
  };
  const onReady = (): void => {
    const isCompared = options.transport !== undefined && (settings.compactionIntervalMs > 0 || settings.checksAtStart);
    if (isCompared) tasks.run(() => agreeWithPeers(parts, majority, quarantine));
  };
  const openSnapshot = () => openGuarded(parts, quarantine, damage);
  const hasKnownDamage = (): boolean => damage.isKnown || quarantine.isOn;
  return {
    checks,
    lineage,
    firstContact,
    forkGuard,
    quarantine,
    rebuild,
    damage,
    hasKnownDamage,
    start,
    onReady,
    openSnapshot,
  };
}

function sharedParts(common: Common, links: IntegrityLinks, whenStarted: Promise<void>): IntegrityParts {
  const { options, keyspace, membership, memberId, replica, raft, directory, propose } = common;
  const noChecks = { checksAtStart: false, intervalMs: 0, compactionIntervalMs: 0 };
  return {
    ...common,
    ...links,
    whenStarted,
    settings: { ...noChecks, alarmsAtCompactions: true, repairsItself: true, ...options.corruptionChecks },
    lineage: new Lineage(options.disk, directory.path),
    peerIds: () => membership.list().map(({ id }) => id).filter((id) => id !== memberId),
    hasJoined: () => hasServed(raft.log.lastTerm),
    hash: (store, kind) =>
      new Promise((done) => hashStore(common, store, kind, 0, (hash, revision) => done(hash && { ...hash, revision }))),
    wholeState: () =>
      replica.whenInstalled.then(() => replica.capture(() => positioned(keyspace.store, replica.appliedIndex))),
    raiseAlarm: (id) =>
      new Promise((resolve) =>
        propose(...alarmRequest("ACTIVATE", "CORRUPT", id), (_, error) => resolve(error === undefined))
      ),
  };
}

async function openGuarded(parts: IntegrityParts, quarantine: Quarantine, damage: Damage): Promise<PositionedSnapshot> {
  const snapshot = quarantine.isOn ? undefined : await parts.checkpointer.openSnapshot();
  // The quarantine may have begun while the checkpoint was written.
  if (snapshot === undefined || quarantine.isOn) {
    await snapshot?.close();
    throw new Error("this member is in quarantine");
  }
  const { file } = parts.directory.database.state!;
  // A damaged file must fail this snapshot. Reporting the damage gets the file rewritten, so the next one succeeds.
  const report = (error: Error): never => {
    const isDamage = error instanceof BoltError || (error instanceof DiskError && error.code === "EIO");
    if (isDamage) damage.onFile(file, error.message);
    throw error;
  };
  return { ...snapshot, read: (target, at) => snapshot.read(target, at).catch(report) };
}
