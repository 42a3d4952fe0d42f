/**
 * The settings of an operator: command line, environment and configuration file, in etcd's names and syntax.
 *
 * Knows nothing of what the settings mean together (that is `config.ts`), nor of logs: `Settings.verdicts` keeps
 * its messages.
 *
 * Invariants
 * 1. The table holds every flag of etcd 3.7.1, and our own. Those of older versions are in `retired`.
 * 2. A configuration file replaces flags and environment altogether. A sensitive one that it contradicts is refused.
 * 3. A value of an own flag means what it says, or is refused, or is doubted.
 *
 * Read in this order: values, flag, table, flag_config, verdicts, settings, near_miss, retired, parse, environment,
 * yaml, file_keys, misplaced_keys, file, overridden, help.
 */

export {
  ConflictError,
  type Environment,
  misspelledVariable,
  readEnvironment,
  variableName,
  variableNames,
} from "./environment.ts";
export { fileKey } from "./file_keys.ts";
export { defaultValue, type Flag, type FlagValue, readOrigins } from "./flag.ts";
export { type FlagConfig, readFlagConfig } from "./flag_config.ts";
export { helpText } from "./help.ts";
export { checkOverridden } from "./overridden.ts";
export { parseArguments, withoutSecrets } from "./parse.ts";
export { Settings } from "./settings.ts";
export { findFlag, FLAGS, RAFT_TIMEOUT_MS_MIN } from "./table.ts";
export { gateStage } from "./values.ts";
export type { Doubt } from "./verdicts.ts";

/** Imports the configuration file reader on demand, since only a member with such a file needs the YAML parser. */
export const loadFileReader = (): Promise<typeof import("./file.ts")> => import("./file.ts");
export { LOSABLE_FLAGS, PROTECTION_FLAGS, SENSITIVE_FLAGS } from "./verdicts.ts";
