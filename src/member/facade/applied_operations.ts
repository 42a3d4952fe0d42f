import { fromBinary } from "@bufbuild/protobuf";
import { isAuthOperation, type Outcome } from "../../state/apply/mod.ts";
import { formatDuration } from "../../base/text/duration.ts";
import {
  LeaseCheckpointRequestSchema,
  LeaseGrantRequestSchema,
  LeaseRevokeRequestSchema,
} from "../../gen/etcdserverpb/lease_pb.ts";
import { RaftOperation } from "../../transport/wire/mod.ts";
import type { LeaseDuties } from "../leases/mod.ts";
import type { NamespaceGate } from "../namespaces/mod.ts";
import { type Common, logPassedOver } from "../common/mod.ts";
import type { Versions } from "../cluster/mod.ts";

export interface AppliedOperationsParts extends Pick<Common, "log" | "replica" | "statistics"> {
  readonly duties: LeaseDuties;
  readonly versions: Versions;
  readonly namespaces: NamespaceGate;
  readonly onAccessChanged: () => void;
  /** Returns the apply duration above which an entry is logged as slow. 0 disables the warning. */
  readonly warningApplyMs: () => number;
}

/** Names of operations in log messages. */
const OPERATION_NAMES: Readonly<Record<number, string>> = Object.fromEntries(
  Object.entries(RaftOperation).map(([name, operation]) => [operation, name.toLowerCase().replaceAll("_", " ")]),
);

/** Handles the side effects of an applied operation: metrics, log lines, and work that waited for it. */
export class AppliedOperations {
  readonly #parts: AppliedOperationsParts;

  constructor(parts: AppliedOperationsParts) {
    this.#parts = parts;
  }

  onApplied(operation: number, body: Uint8Array, outcome: Outcome, durationMs: number): void {
    const { statistics, namespaces } = this.#parts;
    const { error } = outcome;
    namespaces.refresh();
    // As in etcd, a range at a revision that is compacted counts as a success.
    statistics.applySeconds.observe(operation, error === undefined || error === "compacted", durationMs);
    if (error === "invalid_request") logPassedOver(this.#parts.log, this.#parts.replica.appliedIndex, operation);
    // Nearly all entries are puts and transactions, which have no other side effects.
    if (operation !== RaftOperation.PUT && operation !== RaftOperation.TXN) this.#onOther(operation, body, outcome);
    const warningApplyMs = this.#parts.warningApplyMs();
    if (durationMs > warningApplyMs && warningApplyMs > 0) this.#warnOfSlow(operation, body, outcome, durationMs);
  }

  #onOther(operation: number, body: Uint8Array, outcome: Outcome): void {
    const { duties, versions, namespaces, onAccessChanged } = this.#parts;
    if (outcome.error === undefined) {
      if (operation === RaftOperation.LEASE_REVOKE && namespaces.countsLeases) {
        for (const id of leasesOf(operation, body)) namespaces.onLeaseRevoked(id);
      }
      this.#count(operation, body);
      if (duties.hasWaiting) { for (const id of leasesOf(operation, body)) duties.retryRenewals(id); }
    }
    if (operation === RaftOperation.CLUSTER_VERSION_SET) versions.onApplied();
    if (isAuthOperation(operation)) onAccessChanged();
  }

  #count(operation: number, body: Uint8Array): void {
    const { statistics } = this.#parts;
    if (operation === RaftOperation.LEASE_GRANT) {
      statistics.leasesGrantedCount++;
      statistics.leaseTtls.observe(Number(fromBinary(LeaseGrantRequestSchema, body).TTL));
    } else if (operation === RaftOperation.LEASE_REVOKE) statistics.leasesRevokedCount++;
  }

  #warnOfSlow(operation: number, body: Uint8Array, outcome: Outcome, durationMs: number): void {
    const { log, statistics, warningApplyMs } = this.#parts;
    statistics.slowApplyCount++;
    let size = 0;
    for (const part of outcome.body) size += part instanceof Uint8Array ? part.length : part.size;
    log.warn("apply request took too long", {
      took: formatDuration(durationMs),
      "expected-duration": formatDuration(warningApplyMs()),
      prefix: "",
      request: `${OPERATION_NAMES[operation] ?? `operation ${operation}`} of ${body.length} bytes`,
      response: `size:${size}`,
      ...(outcome.error === undefined ? {} : { error: outcome.error }),
    });
  }
}

/** The leases that an operation has changed; renewals of them may have waited for it. */
function leasesOf(operation: number, body: Uint8Array): readonly bigint[] {
  if (operation === RaftOperation.LEASE_GRANT) return [fromBinary(LeaseGrantRequestSchema, body).ID];
  if (operation === RaftOperation.LEASE_REVOKE) return [fromBinary(LeaseRevokeRequestSchema, body).ID];
  if (operation !== RaftOperation.LEASE_CHECKPOINT) return [];
  return fromBinary(LeaseCheckpointRequestSchema, body).checkpoints.map(({ ID }) => ID);
}
