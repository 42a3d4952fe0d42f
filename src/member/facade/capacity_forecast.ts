/**
 * Predicts whether the quota, the tenants' shares of it, the memory and the disk would take a series of writes.
 * PlanCheck leaves all questions of capacity to this file. This file has no thresholds of its own: it asks
 * `NamespaceGate` and the capacity model.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { formatSize } from "../../base/text/size.ts";
import { putCost } from "../../state/apply/mod.ts";
import { AlarmType, type Keyspace } from "../../state/keyspace/mod.ts";
import type { TimeAccount } from "../../transport/admission/mod.ts";
import type { PutRequest } from "../../transport/wire/mod.ts";
import type { Common, MemberOptions } from "../common/mod.ts";
import {
  chargedSizeOf,
  type KeyedLoad,
  type NamespaceGate,
  putCountOf,
  storedSizeOf,
  sumOf,
} from "../namespaces/mod.ts";
import { type Capacity, HistorySurvey } from "../space/mod.ts";
import type { MaintenanceWrites } from "./maintenance_writes.ts";

/** The approximate bytes of memory that a row takes besides its key. */
const ROW_MEMORY_SIZE = 100;
/** Puts assumed per transaction (etcd's default --max-txn-ops). The quota overestimates them until they are applied. */
const PUTS_AT_ONCE = 128;
const EMPTY_PUT_COST = putCost({ key: EMPTY_BYTES, value: EMPTY_BYTES } as PutRequest);

const QUOTA_ADVICE =
  "Raise --quota-backend-bytes; or export the wanted state, delete the unwanted keys, compact, and import the file.";

export interface CapacityParts extends Pick<Common, "runJob"> {
  readonly keyspace: Keyspace;
  readonly options: Pick<MemberOptions, "quotaAutoCompaction">;
  readonly gate: NamespaceGate;
  readonly maintenance: MaintenanceWrites;
  readonly capacity: Capacity;
}

export interface Demand {
  readonly loads: readonly KeyedLoad[];
  /** Whether the writes are a repair by root, which is exempt from some limits. See MAINTENANCE_METADATA. */
  readonly isMaintenance: boolean;
  /** The account that is charged for the CPU time of measuring. */
  readonly account: TimeAccount | undefined;
}

/** The result of a forecast, as messages for the user. */
export interface Verdict {
  /** Reasons why a write would be refused, or would block other clients. */
  readonly obstacles: readonly string[];
  readonly warnings: readonly string[];
}

export async function forecastCapacity(parts: CapacityParts, demand: Demand): Promise<Verdict> {
  const verdict = judge(parts, demand, undefined);
  if (parts.options.quotaAutoCompaction !== true || verdict.obstacles.length + verdict.warnings.length === 0) {
    return verdict;
  }
  // Measuring the history's size takes a full scan, so it is done only when it can change the verdict.
  const { history } = await new Promise<HistorySurvey>((resolve) =>
    parts.runJob(new HistorySurvey(parts.keyspace.store, resolve), demand.account)
  );
  return judge(parts, demand, history.stored);
}

/** `historySize` is the bytes that automatic compaction can free now. If undefined, no compaction is assumed. */
function judge(parts: CapacityParts, { loads, isMaintenance }: Demand, historySize: number | undefined): Verdict {
  const { keyspace: { quota, alarms }, gate, maintenance, capacity } = parts;
  const total = sumOf(loads);
  const putCount = putCountOf(total);
  const hasAlarm = alarms.isRaised(AlarmType.NOSPACE);
  if (hasAlarm && putCount === 0) return { obstacles: [], warnings: [] };
  if (hasAlarm && !isMaintenance) {
    return {
      obstacles: [`The cluster has a NOSPACE alarm, and refuses this user's puts. ${QUOTA_ADVICE}`],
      warnings: [],
    };
  }
  const compacts = historySize !== undefined;
  const compactedSize = compacts ? historySize + total.replacedBytes : 0;
  // A compaction also removes the tombstones. They take disk space but no quota, so subtract them.
  const freedSize = compacts ? Math.max(0, compactedSize - (quota.grossSize - quota.used)) : undefined;
  const tenants = gate.forecast(loads);
  const others = tenants.othersRefused(freedSize);
  const obstacles: string[] = [];
  const warnings = warningsOf(tenants.ownRefused(freedSize), others === "some");
  // Deleting is how space is freed, so it is never an obstacle.
  if (putCount === 0) return { obstacles, warnings };
  const cost = chargedSizeOf(total) - (freedSize ?? 0) + EMPTY_PUT_COST * Math.min(putCount, PUTS_AT_ONCE);
  const added = { stored: storedSizeOf(total), memory: total.putKeyBytes + ROW_MEMORY_SIZE * putCount };
  const refusal = capacity.refusalAfter(added, compactedSize);
  const need = `The changes need ${formatSize(chargedSizeOf(total))}`;
  const used = `${formatSize(quota.used)} of its ${formatSize(quota.limit)} are used`;
  // Maintenance may exceed the quota, but that raises the alarm, which stops all other clients.
  if (!(hasAlarm ? maintenance : quota).hasRoomFor(cost)) {
    obstacles.push(`${need}, which the cluster's quota does not have: ${used}. ${QUOTA_ADVICE}`);
  } else if (!isMaintenance) {
    for (const tenant of tenants.shareRefusals(freedSize)) {
      obstacles.push(
        `The ${tenant} would exceed its share of the cluster's quota. Ask root to compact, or to do this.`,
      );
    }
  }
  if (obstacles.length === 0 && others === "all") {
    obstacles.push(
      `${need} of the cluster's quota, and all other tenants' puts would then be refused. ${QUOTA_ADVICE}`,
    );
  }
  if (refusal === "memory_full") {
    obstacles.push("The keys and their history would fill the member's memory. Compact, or raise its memory limit.");
  }
  if (refusal === "no_quorum_space") obstacles.push("No quorum of members has space. `status` says what to do.");
  if (refusal === "disk_full") {
    obstacles.push(
      `The changes need ${
        formatSize(added.stored)
      }, which would fill the member's disk. Compact, or enlarge its volume.`,
    );
  }
  return { obstacles, warnings };
}

/** Warns of puts that will be refused after the plan. `own` names the affected tenants within the plan. */
function warningsOf(own: readonly string[], stopsOthers: boolean): string[] {
  const named = own.length > 1 ? `${own.length} of these tenants, such as ${own[0]},` : own[0];
  return [
    ...own.length > 0 ? [`Afterwards the puts of ${named} will be refused, until a compaction.`] : [],
    ...stopsOthers
      ? ["Afterwards other tenants' puts will be refused for their share of the quota, until a compaction."]
      : [],
  ];
}
