/**
 * The configuration of a member: flags, environment variables and the YAML file become one validated `Config`.
 *
 * It starts nothing. An invalid setting is a `ConfigError` that names the flag and the remedy.
 *
 * Read: flags/, placement, derived (with one reader per feature), config, live_config, config_text.
 *
 * Differences from etcd:
 * - Refused settings: `--max-request-bytes` below 32 or above 511 MiB; a negative `--auto-compaction-retention`, with
 *   which etcd may drop all history.
 * - Without effect: `--backend-batch-interval`, `--backend-batch-limit`, `--backend-bbolt-freelist-type`, and the gate
 *   `StopGRPCServiceOnDefrag`. `SO_REUSEADDR` is always set.
 */

export { addressText, type AutopilotSettings, parseClusterSize } from "./autopilot_settings.ts";
export { type BackupSettings, backupUrl, checkBackupFiles, readBackupKeys } from "./backup_settings.ts";
export { type BudgetSettings, tellConnectionRefused, withinDescriptors } from "./client_budget.ts";
export { type Config, ConfigError, makeConfig } from "./config.ts";
export { configText } from "./config_text.ts";
export { findDefaultHost, interfaceAddresses } from "./default_host.ts";
export type { RegistrySettings } from "./discovery_settings.ts";
export {
  checkOverridden,
  ConflictError,
  type Doubt,
  type Environment,
  FLAGS,
  gateStage,
  helpText,
  loadFileReader,
  misspelledVariable,
  parseArguments,
  RAFT_TIMEOUT_MS_MIN,
  readEnvironment,
  readOrigins,
  Settings,
  variableName,
  variableNames,
  withoutSecrets,
} from "./flags/mod.ts";
export { advertisedProblem, duplicateProblem, nameProblem, readInitialMembers } from "./initial_members.ts";
export type { JoinSettings } from "./join_settings.ts";
export { type Configured, LiveConfig } from "./live_config.ts";
export { type MembersIn, placeElsewhere, placeMember, UnplacedError } from "./placement.ts";
export type { PortSecurity } from "./port_security.ts";
export { keyFileProblem, openProvider } from "./provider.ts";
export { chooseValueCacheSize } from "./value_cache.ts";
