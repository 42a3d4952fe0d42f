/** Collects a member's health conditions, such as a missing leader or an alarm, in one list for all health reports. */

import { type Condition, condition, conditionOf, find, TOLERATED } from "../base/conditions/condition.ts";
import { REVISION_MAX } from "../base/limits.ts";
import { formatSize } from "../base/text/size.ts";
import { QUOTA_WARNING_RATIO } from "../base/thresholds.ts";
import { NO_REVOCATIONS } from "../base/tls/revocations.ts";
import { idText, nameOf } from "../cluster/membership/mod.ts";
import type { Common } from "./common/mod.ts";
import type { DatabaseSubsystem } from "./database/mod.ts";
import { type FacadeSubsystem, guestConditions } from "./facade/mod.ts";
import type { IntegritySubsystem } from "./integrity/mod.ts";
import type { DiskHealth } from "./loop/mod.ts";
import type { RevokedCertificates } from "./provisioning/mod.ts";
import { capacityConditions, Level, type SpaceSubsystem } from "./space/mod.ts";

/** A member warns if more committed entries than this wait to be applied. */
const APPLY_BACKLOG_MAX = 1000;
const PREFIXES_NAMED_MAX = 3;

export interface ConditionSources {
  readonly common: Common;
  readonly database: DatabaseSubsystem;
  readonly space: SpaceSubsystem;
  readonly integrity: IntegritySubsystem;
  readonly serving: FacadeSubsystem;
  readonly revokedCertificates: RevokedCertificates;
  readonly disk: DiskHealth;
}

export function conditionsOf(sources: ConditionSources): Condition[] {
  const { common, database, space, integrity, serving, disk: { stalledMs } } = sources;
  const { raft, replica, memberId, options, impairments, keyspace: { quota, auth, store } } = common;
  const { quarantine } = integrity;
  const { trouble } = serving.leaseDuties.record;
  const entryCount = raft.commitIndex - replica.appliedIndex;
  const isCurrent = !impairments.has("STARTING");
  const prefixes = space.monitor.largestPrefixes.slice(0, PREFIXES_NAMED_MAX)
    .map(({ prefix, size }) => `${prefix === "" ? "keys without a slash" : prefix} (${formatSize(size)})`);
  const ignoring = sources.revokedCertificates.current === NO_REVOCATIONS ? [] : membersIgnoringRevocations(common);
  const detailed = [
    raft.leader === 0n && conditionOf("NO_LEADER"),
    ...serving.facade.alarms.map(({ memberId, name }) =>
      conditionOf(name === "NOSPACE" ? "ALARM_NOSPACE" : "ALARM_CORRUPT", { memberId: idText(memberId) })
    ),
    integrity.hasKnownDamage() && conditionOf("DAMAGED"),
    quarantine.isOn && condition("QUARANTINED", { detail: quarantine.advice ?? quarantine.obstacle }),
    ...integrity.forkGuard.conditions,
    ...capacityConditions(space.capacity.view),
    space.capacity.backlog.awaitsRewrite && conditionOf("REWRITE_AWAITED"),
    ...serving.facade.compactionDenials.conditions,
    ignoring.length > 0 && condition("REVOCATIONS_UNENFORCED", { members: ignoring }),
    store.revision >= REVISION_MAX && conditionOf("REVISIONS_EXHAUSTED"),
    // A lack of disk space has its own conditions, with better advice.
    database.checkpointer.isFailing && space.capacity.view.disk === Level.OK && conditionOf("CHECKPOINT_FAILING"),
    stalledMs > 0 && condition("DISK_STALLED", { stalledMs, ...!impairments.has("DISK_STALLED") && TOLERATED }),
    impairments.has("LEARNER") && condition("LEARNER", { memberId: idText(memberId) }),
    entryCount > APPLY_BACKLOG_MAX && condition("APPLY_BACKLOG", { entryCount }),
    trouble !== undefined && condition("RENEWALS_FAILING", { ...trouble }),
    space.monitor.warningRatio > 0 && quota.usedRatio >= QUOTA_WARNING_RATIO && condition("QUOTA_LOW", {
      percent: Math.floor(quota.usedRatio * 100),
      quotaBytes: quota.limit,
      prefixes: prefixes.length > 0 ? prefixes : undefined,
    }),
    // The state of a member that still catches up may be empty, and would show authentication as disabled.
    ...isCurrent ? guestConditions(auth, common.membership, options) : [],
    ...options.processConditions?.() ?? [],
  ].filter((one) => one !== false);
  // Every impairment is a condition, since other processes derive its effects from this list.
  return [...detailed, ...[...impairments.codes].flatMap((code) => find(detailed, code) ? [] : conditionOf(code))];
}

/** Returns the names of the peers that ran etcd, or a release that accepts revoked certificates, when last connected. */
export function membersIgnoringRevocations({ membership, options: { transport } }: Common): string[] {
  return membership.list().filter(({ id }) => transport?.enforcesRevocations(id) === false).map(nameOf).sort();
}

/** Returns the names of the peers that have not connected since this member started, and so may run any release. */
export function membersOfUnknownRelease({ membership, options: { transport } }: Common, ownId: bigint): string[] {
  const isUnknown = (id: bigint): boolean => id !== ownId && transport?.enforcesRevocations(id) === undefined;
  return membership.list().filter(({ id }) => isUnknown(id)).map(nameOf).sort();
}
