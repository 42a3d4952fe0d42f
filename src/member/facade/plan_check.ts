/** Checks from its totals whether a rollback or an import would succeed for its caller, before anything is written. */
import { compareBytes, EMPTY_BYTES, equalBytes, startsWith } from "../../base/bytes.ts";
import { formatSize } from "../../base/text/size.ts";
import { AlarmType } from "../../state/keyspace/mod.ts";
import type { Caller, MemberOptions, WaitingCall } from "../common/mod.ts";
import { isDefinitionKey, type KeyedLoad, scopesOf } from "../namespaces/mod.ts";
import { type CapacityParts, forecastCapacity, type Verdict } from "./capacity_forecast.ts";

/** The minimum bytes of a Put's WAL entry besides its key and value. */
const ENTRY_OVERHEAD_MIN = 12;
const OBSTACLES_MAX = 10;

const PERMISSION_ADVICE = "Use root, or `role grant-permission`.";

export interface PlanCheckParts extends CapacityParts {
  readonly options: CapacityParts["options"] & Pick<MemberOptions, "requestSizeMax">;
}

/** A summary of the writes that a client plans to make, taken from a keelson.v1.CheckPlanRequest. */
export interface PlanTotals {
  readonly loads: readonly KeyedLoad[];
  readonly leases: ReadonlySet<bigint>;
  readonly largestPutSize: number;
}

/**
 * Predicts whether permissions, limits or alarms would refuse a client's planned writes under a prefix. The caller must
 * have permission to read the whole prefix, and the member must have caught up with the cluster.
 */
export class PlanCheck {
  readonly #parts: PlanCheckParts;

  constructor(parts: PlanCheckParts) {
    this.#parts = parts;
  }

  /** Returns the keys, relative to `prefix`, at which the tenant or the caller's write permission changes. */
  layout(caller: Caller, prefix: Uint8Array): { scopes: ReturnType<typeof scopesOf>; boundaries: Uint8Array[] } {
    const { directory, permissions } = this.#parts.gate;
    const boundaries = permissions.spansOf(caller, "write").flatMap(({ start, end }) => end ? [start, end] : [start])
      .filter((key) => startsWith(key, prefix) && !equalBytes(key, prefix)).map((key) => key.subarray(prefix.length));
    return { scopes: scopesOf(directory, prefix), boundaries: boundaries.sort(compareBytes) };
  }

  async judge(caller: Caller, call: WaitingCall, totals: PlanTotals): Promise<Verdict> {
    const { keyspace, gate, options } = this.#parts;
    const { loads, largestPutSize } = totals;
    // As in NamespaceGate, a caller without permission learns nothing of the limits.
    const denial = this.#denial(caller, totals);
    if (denial !== undefined) return { obstacles: [denial], warnings: [] };
    const isMaintenance = gate.permissions.isMaintenance(caller, call);
    const obstacles = gate.forecast(loads).limitRefusals(isMaintenance).map((text) =>
      `The ${text}. Root can change its limits with \`namespace update\`.`
    );
    if (keyspace.alarms.isRaised(AlarmType.CORRUPT)) {
      obstacles.unshift("The cluster has a CORRUPT alarm, and refuses all writes until it is repaired.");
    }
    if (largestPutSize + ENTRY_OVERHEAD_MIN > options.requestSizeMax) {
      obstacles.push(
        `The largest key and its value (${formatSize(largestPutSize)}) exceed the request limit. ` +
          "Raise --max-request-bytes on the members and on this command.",
      );
    }
    const capacity = await forecastCapacity(this.#parts, { loads, isMaintenance, account: call.budget.time });
    return { ...capacity, obstacles: [...obstacles, ...capacity.obstacles].slice(0, OBSTACLES_MAX) };
  }

  #denial(caller: Caller, { loads, leases }: PlanTotals): string | undefined {
    const { permissions } = this.#parts.gate;
    const mayWrite = ({ key }: KeyedLoad): boolean =>
      isDefinitionKey(key)
        ? permissions.checkAdmin(caller) === undefined
        : permissions.may(caller, "write", key, EMPTY_BYTES);
    if (!loads.every(mayWrite)) {
      return `Permission denied: the user cannot write all of these keys. ${PERMISSION_ADVICE}`;
    }
    if ([...leases].every((id) => permissions.mayAttach(caller, id))) return undefined;
    return `Permission denied: the user cannot write another key on one of the leases. ${PERMISSION_ADVICE}`;
  }
}
