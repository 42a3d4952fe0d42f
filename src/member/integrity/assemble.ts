/** Assembles corruption checks, quarantine and self-repair. */

import { create, toBinary } from "@bufbuild/protobuf";
import { AlarmRequest_AlarmAction, AlarmRequestSchema, AlarmType } from "../../gen/etcdserverpb/maintenance_pb.ts";
import { DiskError } from "../../io/disk.ts";
import type { Store } from "../../state/mvcc/mod.ts";
import { BoltError } from "../../storage/bolt/mod.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { Core } from "../core/mod.ts";
import type { Checkpointer, PositionedSnapshot } from "../database/mod.ts";
import { agreeWithPeers } from "./agreement.ts";
import { CorruptionChecks } from "./corruption.ts";
import { Damage } from "./damage.ts";
import { FirstContact } from "./first_contact.ts";
import { hashStore } from "./kv_hash.ts";
import { Lineage } from "./lineage.ts";
import { Majority } from "./majority.ts";
import type { IntegrityLinks, IntegrityParts, KvHash } from "./parts.ts";
import { positioned } from "./position.ts";
import { Quarantine } from "./quarantine.ts";
import { Scrub } from "./scrub.ts";
import { StateRebuild } from "./state_rebuild.ts";

export interface IntegritySubsystem {
  readonly checks: CorruptionChecks;
  readonly lineage: Lineage;
  readonly firstContact: FirstContact;
  readonly quarantine: Quarantine;
  readonly rebuild: StateRebuild;
  readonly damage: Damage;
  /** See Member.hasKnownDamage. */
  readonly hasKnownDamage: () => boolean;
  /** Starts repairs, the scrub and the periodic checks. Peers can be reached by then. */
  readonly start: () => void;
  /** This member has joined its cluster, and so can be compared with it. */
  readonly onReady: () => void;
  /** Opens a snapshot of the database. Rejects while this member is in quarantine. */
  readonly openSnapshot: () => Promise<PositionedSnapshot>;
}

export function assembleIntegrity(core: Core, links: IntegrityLinks): IntegritySubsystem {
  const parts = sharedParts(core, links);
  const { options, tasks, memberId, directory, settings, lineage } = parts;
  const majority = new Majority(parts);
  const rebuild = new StateRebuild(parts, majority);
  const damage: Damage = new Damage({
    ...parts,
    isInQuarantine: () => quarantine.isOn,
    onLost: (value) => quarantine.onLost(value),
  });
  const quarantine = new Quarantine({ ...parts, majority, rebuild, damage });
  const checks = new CorruptionChecks({
    ...parts,
    report: (id) => id === memberId ? quarantine.onReport() : links.ask.repair(id),
  });
  const firstContact = new FirstContact(parts);
  const start = (): void => {
    const { scrub } = options;
    for (const part of [quarantine, damage, checks]) part.start();
    if (scrub && scrub.intervalMs > 0) tasks.run(() => new Scrub({ ...core, damage, settings: scrub }).run());
  };
  const onReady = (): void => {
    const isCompared = options.transport !== undefined && (settings.compactionIntervalMs > 0 || settings.checksAtStart);
    if (isCompared) tasks.run(() => agreeWithPeers(parts, majority, quarantine));
  };
  const openSnapshot = async (): Promise<PositionedSnapshot> => {
    const snapshot = await openUnlessQuarantined(links.checkpointer, quarantine);
    const { file } = directory.database.state!;
    return reportingDamage(snapshot, (error) => damage.onFile(file, error.message));
  };
  const hasKnownDamage = (): boolean => damage.isKnown || quarantine.isOn;
  return { checks, lineage, firstContact, quarantine, rebuild, damage, hasKnownDamage, start, onReady, openSnapshot };
}

function sharedParts(core: Core, links: IntegrityLinks): IntegrityParts {
  const { options, keyspace, membership, memberId, replica, raft, directory, propose } = core;
  const hash = (store: Store, method: "hashKv" | "hashRows"): Promise<KvHash | undefined> =>
    new Promise((resolve) =>
      hashStore(core, store, method, 0, (hash, revision) => resolve(hash && { ...hash, revision }))
    );
  const noChecks = { checksAtStart: false, intervalMs: 0, compactionIntervalMs: 0 };
  return {
    ...core,
    ...links,
    settings: { ...noChecks, alarmsAtCompactions: true, repairsItself: true, ...options.corruptionChecks },
    lineage: new Lineage(options.disk, directory.path),
    peerIds: () => membership.list().map(({ id }) => id).filter((id) => id !== memberId),
    // Every cluster begins with entries of term 1, and its first election brings term 2.
    hasJoined: () => raft.log.lastTerm > 1,
    ownHash: () => hash(keyspace.store, "hashKv"),
    rowsHash: (store) => hash(store, "hashRows"),
    wholeState: () =>
      replica.whenInstalled.then(() => replica.capture(() => positioned(keyspace.store, replica.appliedIndex))),
    raiseAlarm: (memberID) => {
      const alarm = { action: AlarmRequest_AlarmAction.ACTIVATE, memberID, alarm: AlarmType.CORRUPT };
      const body = toBinary(AlarmRequestSchema, create(AlarmRequestSchema, alarm));
      return new Promise((resolve) => propose(RaftOperation.ALARM, body, (_, error) => resolve(error === undefined)));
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
