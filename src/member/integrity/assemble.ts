/** Assembles corruption checks, quarantine and self-repair. */

import { DiskError } from "../../io/disk.ts";
import type { Store } from "../../state/mvcc/mod.ts";
import { BoltError } from "../../storage/bolt/mod.ts";
import { type Core, newKeyspace, newMembership } from "../core/mod.ts";
import type { Checkpointer, PositionedSnapshot } from "../database/mod.ts";
import { Agreement } from "./agreement.ts";
import { CorruptionChecks, type CorruptionParts, NO_CORRUPTION_CHECKS } from "./corruption.ts";
import { Damage } from "./damage.ts";
import { Evidence } from "./evidence.ts";
import { FirstContact, type FirstContactParts } from "./first_contact.ts";
import { hashKv, type KvHashSettle } from "./kv_hash.ts";
import { Lineage } from "./lineage.ts";
import { Majority, type MajorityParts } from "./majority.ts";
import { type Position, positioned, type PositionedStore } from "./position.ts";
import { Quarantine, type QuarantineParts } from "./quarantine.ts";
import { QuarantineFile } from "./quarantine_record.ts";
import { Scrub } from "./scrub.ts";
import { StateRebuild, type StateRebuildParts } from "./state_rebuild.ts";

export interface IntegrityLinks
  extends
    Pick<CorruptionParts, "askHashKv">,
    Pick<MajorityParts, "askHashRows" | "askPosition">,
    Pick<FirstContactParts, "askOrigin">,
    Pick<StateRebuildParts, "fetchDatabase" | "isActive" | "onInstalled">,
    Pick<QuarantineParts, "handOver" | "onFatal"> {
  readonly checkpointer: Checkpointer;
  /** Asks a peer to repair itself. */
  readonly askToRepair: CorruptionParts["repair"];
}

export interface IntegritySubsystem {
  readonly checks: CorruptionChecks;
  readonly lineage: Lineage;
  readonly firstContact: FirstContact;
  /** Undefined where members are never compared. */
  readonly agreement: Agreement | undefined;
  readonly quarantine: Quarantine;
  readonly rebuild: StateRebuild;
  readonly damage: Damage;
  readonly scrub: Scrub | undefined;
  /** See Member.hasKnownDamage. */
  readonly hasKnownDamage: () => boolean;
  /** Computes etcd's HashKV in the background. */
  readonly hashKv: (revision: number, settle: KvHashSettle, isCancelled?: () => boolean) => void;
  /** See Store.hashRows. */
  readonly hashRows: (revision: number, settle: KvHashSettle) => void;
  /** Of the next state in which no entry is half applied. */
  readonly position: () => Promise<Position>;
  /** Opens a snapshot of the database. Rejects while this member is in quarantine. */
  readonly openSnapshot: () => Promise<PositionedSnapshot>;
}

export function assembleIntegrity(core: Core, links: IntegrityLinks): IntegritySubsystem {
  const { options, keyspace, membership, memberId, replica, raft, directory } = core;
  const settings = options.corruptionChecks ?? NO_CORRUPTION_CHECKS;
  const hashKeys: IntegritySubsystem["hashKv"] = (revision, settle, isCancelled = () => false) =>
    hashKv({ ...core, store: keyspace.store }, revision, isCancelled, settle);
  const hashRows = (store: Store, revision: number, settle: KvHashSettle): void =>
    hashKv({ ...core, store, isWhole: true }, revision, () => false, settle);
  const state = (): Promise<PositionedStore> =>
    new Promise((resolve) => replica.whenWhole(() => resolve(positioned(keyspace.store, replica.appliedIndex))));
  const position = async (): Promise<Position> => (await state()).position;
  // Every cluster begins with entries of term 1, and its first election brings term 2.
  const hasJoined = (): boolean => raft.log.lastTerm > 1;
  const lineage = new Lineage(options.disk, directory.path);

  const checks: CorruptionChecks = new CorruptionChecks({
    ...core,
    hashKv: hashKeys,
    askHashKv: links.askHashKv,
    position,
    askPosition: links.askPosition,
    repair: (id) => id === memberId ? quarantine.answer() : links.askToRepair(id),
    options: settings,
  });
  const majority = new Majority({
    ...core,
    hashRows: (store, settle) => hashRows(store, 0, settle),
    askHashRows: links.askHashRows,
    askPosition: links.askPosition,
  });
  const rebuild = new StateRebuild({
    ...core,
    ...links,
    newKeyspace: () => newKeyspace(options),
    newMembership: () => newMembership(options),
    judge: (prepare) => majority.judge(prepare),
  });
  const { database } = directory;
  const damage: Damage = new Damage({
    ...core,
    database,
    rewrite: () => links.checkpointer.writeAnew(),
    isInQuarantine: () => quarantine.isOn,
    onLost: (value) => void quarantine.onLost(value),
  });
  const quarantine = new Quarantine({
    ...core,
    damage,
    isUnreadable: () => keyspace.store.damagedCount > 0 || replica.isBroken,
    others: () => membership.list().map(({ id }) => id).filter((id) => id !== memberId),
    isActive: links.isActive,
    onFatal: links.onFatal,
    file: new QuarantineFile(options.disk, directory.snapshots),
    rebuild,
    evidence: new Evidence(options.disk, directory.snapshots.path, directory.database.path),
    repairsItself: settings.repairsItself ?? true,
    hasJoined,
    hasAgreed: () => lineage.record.hasAgreed,
    // A broken state stays so until the quarantine repairs it, so the quarantine must not wait for a whole one.
    state: () =>
      replica.whenInstalled.then(() => replica.capture(() => positioned(keyspace.store, replica.appliedIndex))),
    canJudge: () => majority.canJudge(),
    judge: (prepare) => majority.judge(prepare),
    handOver: links.handOver,
    raiseAlarm: () => checks.raiseAlarm(memberId),
    alwaysAlarms: settings.alarmsAtCompactions ?? true,
  });
  const firstContact = new FirstContact({
    ...core,
    lineage,
    hasJoined,
    hashRows: (store, settle) => hashRows(store, 0, settle),
    askOrigin: links.askOrigin,
    raiseAlarm: (id) => checks.raiseAlarm(id),
  });
  const isCompared = options.transport !== undefined && (settings.compactionIntervalMs > 0 || settings.checksAtStart);
  return {
    checks,
    lineage,
    firstContact,
    agreement: isCompared ? new Agreement({ ...core, lineage, majority, quarantine, state }) : undefined,
    position,
    quarantine,
    rebuild,
    damage,
    scrub: options.scrub && new Scrub({ ...core, entropy: options.entropy, database, damage, settings: options.scrub }),
    hasKnownDamage: () => damage.isKnown || quarantine.isOn,
    hashKv: hashKeys,
    hashRows: (revision, settle) => hashRows(keyspace.store, revision, settle),
    openSnapshot: async () => {
      const snapshot = await openUnlessQuarantined(links.checkpointer, quarantine);
      const { file } = database.state!;
      return reportingDamage(snapshot, (error) => damage.onFile(file, error.message));
    },
  };
}

async function openUnlessQuarantined(checkpointer: Checkpointer, quarantine: Quarantine): Promise<PositionedSnapshot> {
  if (!quarantine.isOn) {
    const snapshot = await checkpointer.openSnapshot();
    // The quarantine may have begun while the checkpoint was written.
    if (!quarantine.isOn) return snapshot;
    await snapshot.close();
  }
  throw new Error("this member is in quarantine");
}

/** The snapshot fails, as it must; the report has the file healed, so that the next one succeeds. */
function reportingDamage(snapshot: PositionedSnapshot, onDamage: (error: Error) => void): PositionedSnapshot {
  return {
    ...snapshot,
    read: (target, position) =>
      snapshot.read(target, position).catch((error) => {
        if (error instanceof BoltError || (error instanceof DiskError && error.code === "EIO")) onDamage(error);
        throw error;
      }),
    close: () => snapshot.close(),
  };
}
