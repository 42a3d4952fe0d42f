/**
 * Flags of etcd 3.5 and 3.6 that etcd 3.7 has renamed or removed. etcd 3.7 refuses them; installers such as kubeadm
 * still write them. Here they work, as flags, variables and keys of a file, with a warning that names the successor.
 */

import { etcd, type Flag } from "./flag.ts";
import type { Settings, Source } from "./settings.ts";
import { findFlag } from "./table.ts";

export interface RetiredFlag {
  /** The retired flag's name, and how its value is parsed. */
  readonly flag: Flag;
  /** The flag that has replaced the retired one. */
  readonly successor?: Flag;
  /** The feature gate that has replaced the retired flag. */
  readonly gate?: string;
  /** The explanation that is shown for a flag without a successor. */
  readonly removal?: string;
  /** Whether ignoring this value would be harmful. On the command line, such a value is refused. */
  isEssential?(text: string): boolean;
}

/** These flags were renamed by dropping the prefix "experimental-". */
const GRADUATED = [
  "bootstrap-defrag-threshold-megabytes",
  "compact-hash-check-time",
  "compaction-batch-limit",
  "compaction-sleep-interval",
  "corrupt-check-time",
  "distributed-tracing-address",
  "distributed-tracing-instance-id",
  "distributed-tracing-sampling-rate",
  "distributed-tracing-service-name",
  "downgrade-check-time",
  "enable-distributed-tracing",
  "memory-mlock",
  "peer-skip-client-san-verification",
  "snapshot-catchup-entries",
  "warning-apply-duration",
  "warning-unary-request-duration",
  "watch-progress-notify-interval",
];

/** The feature gate that replaces each flag. A gate that depends on another is listed after it. */
const GATES: Readonly<Record<string, string>> = {
  "experimental-compact-hash-check-enabled": "CompactHashCheck",
  "experimental-enable-lease-checkpoint": "LeaseCheckpoint",
  "experimental-enable-lease-checkpoint-persist": "LeaseCheckpointPersist",
  "experimental-initial-corrupt-check": "InitialCorruptCheck",
  "experimental-stop-grpc-service-on-defrag": "StopGRPCServiceOnDefrag",
  "experimental-txn-mode-write-with-shared-buffer": "TxnModeWriteWithSharedBuffer",
};

const NO_V2_API = "the v2 API is no longer served";
const NO_V2_PROXY = 'the v2 proxy no longer exists ("keelson gateway" and "keelson grpc-proxy" replace it)';
const NO_V2_DISCOVERY = "v2 discovery no longer exists (--initial-cluster, --discovery-srv, --discovery-endpoints " +
  "and --join replace it; a member that has data needs none of them)";

function flagOf(name: string, kind: Flag["kind"]): Flag {
  return etcd(name, kind, "", "");
}

function renamed(name: string, successorName: string): RetiredFlag {
  const successor = findFlag(successorName)!;
  return { flag: { ...flagOf(name, successor.kind), unit: successor.unit }, successor };
}

export const RETIRED_FLAGS: readonly RetiredFlag[] = [
  ...GRADUATED.map((name) => renamed(`experimental-${name}`, name)),
  // Configuration files spell this flag differently.
  renamed("experimental-snapshot-catch-up-entries", "snapshot-catchup-entries"),
  ...Object.entries(GATES).map(([name, gate]) => ({ flag: flagOf(name, "bool"), gate })),
  { flag: flagOf("enable-v2", "bool"), removal: NO_V2_API },
  { flag: flagOf("experimental-enable-v2v3", "string"), removal: NO_V2_API },
  // `--proxy` and `--discovery` are refused on the command line. Ignoring them would start a single-member cluster,
  // which accepts writes, in place of a proxy or of a larger cluster.
  { flag: flagOf("proxy", "string"), removal: NO_V2_PROXY, isEssential: (text) => text !== "off" },
  { flag: flagOf("discovery", "string"), removal: NO_V2_DISCOVERY, isEssential: (text) => text !== "" },
  { flag: flagOf("discovery-proxy", "string"), removal: NO_V2_DISCOVERY },
  ...["dial-timeout", "failure-wait", "read-timeout", "refresh-interval", "write-timeout"].map((name) => ({
    flag: flagOf(`proxy-${name}`, "uint"),
    removal: NO_V2_PROXY,
  })),
];

export function findRetiredFlag(name: string): RetiredFlag | undefined {
  return RETIRED_FLAGS.find(({ flag }) => flag.name === name);
}

/**
 * Moves the retired settings to their successors, unless those are set too. Call it when all sources have been read.
 */
export function replaceRetiredFlags(settings: Settings): void {
  for (const { flag, successor, gate, removal } of RETIRED_FLAGS) {
    const setting = settings.take(flag.name);
    if (setting === undefined) continue;
    const { value, text, source } = setting;
    let outcome = `is ignored: ${removal}; remove it`;
    if (successor !== undefined) {
      // For these flags, zero meant the default.
      const isApplied = !settings.isSet(successor.name) && !(typeof value === "number" && value <= 0);
      if (isApplied) settings.setValue(successor, value, text, source);
      outcome = `is deprecated${isApplied ? "" : " and ignored"}: use --${successor.name}`;
    } else if (gate !== undefined) {
      const isApplied = setGate(settings, gate, value as boolean, source);
      outcome = `is deprecated${isApplied ? "" : " and ignored"}: use --feature-gates=${gate}=${value}`;
    }
    settings.verdicts.log("warn", `--${flag.name} ${outcome}`, { source });
  }
}

/** Sets a gate. Returns false instead if --feature-gates names it, or if a gate that it depends on is off. */
function setGate(settings: Settings, gate: string, isOn: boolean, source: Source): boolean {
  const named = settings.value("feature-gates") as ReadonlyMap<string, boolean>;
  if (named.has(gate) || (gate === "LeaseCheckpointPersist" && !settings.gates().get("LeaseCheckpoint"))) return false;
  const text = [...named, [gate, isOn]].map((pair) => pair.join("=")).join(",");
  settings.set(findFlag("feature-gates")!, text, source);
  return true;
}
