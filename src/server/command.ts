import { statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import process from "node:process";
import { retentionCondition } from "../base/conditions/condition.ts";
import { reading } from "../base/errors/reading.ts";
import { formatDuration } from "../base/text/duration.ts";
import { fileText } from "../base/text/file_text.ts";
import { hasRawBytes, rawText } from "../base/text/raw_text.ts";
import { endOnFault, openJournal } from "../io/system/mod.ts";
import {
  checkBackupFiles,
  checkOverridden,
  ConfigError,
  configText,
  type Configured,
  ConflictError,
  type Environment,
  findDefaultHost,
  FLAGS,
  helpText,
  keyFileProblem,
  LiveConfig,
  loadFileReader,
  makeConfig,
  parseArguments,
  placeElsewhere,
  RAFT_TIMEOUT_MS_MIN,
  readEnvironment,
  Settings,
  UnplacedError,
  withoutSecrets,
} from "../config/mod.ts";
import { flagAdvice, NOT_UTF8 } from "../terminal/command_line/mod.ts";
import { faultText, isTerminal, print, stackOf } from "../terminal/mod.ts";
import { JOURNAL, openLog, type ProcessLogger } from "../observability/log/mod.ts";
import { missingCredentialProblem, openAddressProblem } from "./authentication/mod.ts";
import { awaitPlacement, findPlace } from "./autopilot/mod.ts";
import { defaultToDataVolume, markImageDefaults, orImageDefaults, withoutOverriddenDefaults } from "./container.ts";
import { securityProblem } from "./security.ts";
import { serve } from "./serve.ts";
import { versionText } from "./version.ts";

/** With this flag, `keelson config` checks the settings of a member on another machine. */
const ELSEWHERE = "--elsewhere";

/**
 * Runs the command and returns the exit code of the process.
 *
 * `argv` is the name the program was called by, then its arguments. `prepareMemoryLock` may start the process again.
 */
export async function run(
  argv: readonly string[],
  environment: Environment,
  prepareMemoryLock?: () => void,
): Promise<number> {
  const forgetFaults = endOnFault((fault) => print(2, `${faultText(fault)}\n`));
  const isConfigCommand = argv[1] === "config";
  const isElsewhere = isConfigCommand && argv.includes(ELSEWHERE);
  const given = isConfigCommand
    ? orImageDefaults(argv.slice(2).filter((word) => word !== ELSEWHERE), environment)
    : argv.slice(1);
  const args = withoutOverriddenDefaults(given, environment);
  const settings = new Settings();
  const parsed = parseArguments(args[0] === "help" ? ["--help"] : args, settings);
  if (parsed.kind === "help") {
    print(1, helpText());
    return 0;
  }
  if (parsed.kind === "error") {
    const advice = parsed.unknownFlag ? flagAdvice(parsed.unknownFlag, FLAGS.map(({ name }) => name)) : "";
    print(2, `${parsed.message}\n${advice}Run "keelson help flags" for the flags.\n`);
    return 2;
  }

  markImageDefaults(given, settings, environment);
  let live: LiveConfig | undefined = undefined;
  // A start can last indefinitely, on a spare or without a quorum, so SIGHUP is handled from here on. On a terminal it
  // keeps its default action, so that closing the terminal ends the member.
  if (!isTerminal(0) && !isTerminal(2)) process.on("SIGHUP", () => void live?.reload());

  let start: Configured;
  let log: ProcessLogger;
  let read = settings;
  try {
    if (parsed.rest.length > 0) throw new ConfigError(`${JSON.stringify(parsed.rest[0])} is not a valid flag`);
    if (settings.boolean("version")) {
      print(1, versionText());
      return 0;
    }
    read = await readSettings(settings, environment);
    if (isElsewhere) {
      // What is derived below holds for only one of the machines, so it is not printed.
      const text = configText(read);
      await placeElsewhere(read);
      const [config, log] = [makeConfig(read), openEarlyLog("warn", read)];
      warnOfConfig({ settings: read, config }, environment, log);
      const problem = await securityProblem(config, { readsFiles: false });
      if (problem !== undefined) throw new ConfigError(problem);
      print(1, text);
      return 0;
    }
    if (!isConfigCommand) {
      if (read.boolean("memory-mlock") && canReadAgain(configFileOf(settings, environment))) prepareMemoryLock?.();
      defaultToDataVolume(read, environment);
      const warn = (reason: string) => openEarlyLog("warn", read).warn("autopilot is waiting", { reason });
      await awaitPlacement(read, warn);
    }
    start = await configure(read, environment);
    if (start.config.backup !== undefined) await checkBackupFiles(start.config.backup, start.config.backupKeyFile);
    if (isConfigCommand) {
      const log = openEarlyLog("warn", start.settings);
      warnOfConfig(start, environment, log);
      const unusable = start.config.provider && keyFileProblem(start.config.provider);
      if (unusable !== undefined) log.warn(unusable, { path: start.config.provider!.keys });
      warnOfSecurity(await securityProblem(start.config), log);
      print(1, configText(start.settings));
      return 0;
    }
    log = await openConfiguredLog(start);
  } catch (error) {
    reportRefusal(error as Error, read);
    if (isConfigCommand && error instanceof UnplacedError) {
      openEarlyLog("warn", read).warn(`to check the settings of another machine, add ${ELSEWHERE}`);
    }
    return 1;
  }

  forgetFaults();
  endOnFault((fault) => log.fatal("a fault in this program; ending", { error: fault, stacktrace: stackOf(fault) }));
  for (const [level, message, fields] of read.verdicts.messages()) log[level](message, fields);
  log.info("Running: ", { args: withoutSecrets(argv) });
  warnOfSettings(start, log);
  const readAgain = async () => {
    const settings = new Settings();
    parseArguments(args, settings);
    return await configure(await readSettings(settings, environment), environment);
  };
  live = new LiveConfig({ start, log, readAgain });
  const code = await serve(start.config, log, live);
  await log.close();
  return code;
}

/** Completes the flags from environment variables, or reads all settings from the config file if there is one. */
async function readSettings(flagSettings: Settings, environment: Environment): Promise<Settings> {
  const raw = ["ETCD_CONFIG_FILE", "ETCD_ROOT_PASSWORD", "ETCD_ROOT_PASSWORD_FILE"].find((name) =>
    hasRawBytes(environment[name] ?? "")
  );
  if (raw !== undefined) throw new ConfigError(`cannot use ${raw}: ${NOT_UTF8}`);
  const path = configFileOf(flagSettings, environment);
  if (path === "") {
    readEnvironment(environment, flagSettings);
    return flagSettings;
  }
  const settings = new Settings();
  await readConfigFile(path, settings);
  checkOverridden(flagSettings, environment, settings);
  return settings;
}

function configFileOf(flagSettings: Settings, environment: Environment): string {
  return flagSettings.string("config-file") || environment.ETCD_CONFIG_FILE || "";
}

/** A pipe would be empty the second time. */
function canReadAgain(configFile: string): boolean {
  return configFile === "" || statSync(configFile).isFile();
}

async function configure(settings: Settings, environment: Environment): Promise<Configured> {
  defaultToDataVolume(settings, environment);
  await findPlace(settings);
  return { settings, config: makeConfig(settings, await findDefaultHost()) };
}

async function openConfiguredLog({ config, settings }: Configured): Promise<ProcessLogger> {
  return openLog({
    level: config.logLevel,
    format: config.logFormat,
    outputs: config.logOutputs,
    rotation: config.logRotation,
    isServer: true,
    journal: config.logOutputs.includes(JOURNAL) ? await openJournal() : undefined,
    startsQuietly: !settings.isSet("log-level") && config.logFormat === "auto",
  });
}

/**
 * Invalid UTF-8 stays as raw bytes, which `Settings` refuses in a value. They do no harm in a comment. Invalid UTF-16
 * throws, since the lines after the damage would be lost.
 */
function decodeFile(bytes: Buffer): string {
  const isUtf16 = bytes.includes(0);
  return isUtf16 ? fileText(bytes, { fatal: true }) : rawText(bytes).replace(/^\ufeff/, "");
}

async function readConfigFile(path: string, settings: Settings): Promise<void> {
  const { readFileSettings } = await loadFileReader();
  let text: string;
  try {
    text = decodeFile(await readFile(path));
  } catch (error) {
    throw new ConfigError(`--config-file cannot be read: ${(error as Error).message}`);
  }
  reading(`--config-file ${path}`, () => readFileSettings(text, settings));
  settings.verdicts.log(
    "info",
    "loaded server configuration, other configuration command line flags and environment variables will be ignored if provided",
    { path },
  );
}

/** Opens a log on standard error for use until the configured log is open. It honors `--log-format=json`. */
function openEarlyLog(level: "info" | "warn", settings: Settings): ProcessLogger {
  const isJson = settings.isSet("log-format") && settings.string("log-format") === "json";
  return openLog({ level, format: isJson ? "json" : "auto", outputs: ["default"] });
}

/** Logs the configuration error that prevents the start. */
function reportRefusal(error: Error, settings: Settings): void {
  const log = openEarlyLog("info", settings);
  if (error instanceof ConflictError) {
    log.fatal(error.message, { "environment-variable": error.variable });
  } else {
    log.warn("failed to verify flags", { error });
  }
}

/**
 * Logs the warnings of `config` that need no file. They include the refusals that depend on the cluster's state or on
 * the users file, neither of which it reads.
 */
function warnOfConfig({ settings, config }: Configured, environment: Environment, log: ProcessLogger): void {
  for (const [level, message, fields] of settings.verdicts.messages()) log[level](message, fields);
  // When the member runs, its archiver logs this.
  const short = retentionCondition(config.backupRetentionMs);
  if (short !== undefined) log.warn(`the member ${short.text}`, { remedy: short.remedy });
  const open = openAddressProblem(config, environment);
  if (open !== undefined) {
    log.warn("the member refuses to start unless `auth status` shows that authentication is enabled", { reason: open });
  }
  const missing = missingCredentialProblem(config, environment);
  if (missing !== undefined) {
    log.warn("the member refuses to found a cluster unless a users file gives root a password", { reason: missing });
  }
}

function warnOfSecurity(problem: string | undefined, log: ProcessLogger): void {
  if (problem !== undefined) log.warn(`the member refuses to start: ${problem}`);
}

/** Logs warnings about settings that are valid, but deprecated, adjusted or risky. */
function warnOfSettings({ settings, config }: Configured, log: ProcessLogger): void {
  if (config.name === "default") {
    log.warn(
      "it isn't recommended to use default name, please set a value for --name. " +
        "Note that etcd might run into issue when multiple members have the same default name",
      { name: config.name },
      "routine",
    );
  }
  if (settings.string("data-dir") === "") {
    log.warn("'data-dir' was empty; using default", { "data-dir": config.dataDir }, "routine");
  }
  if (settings.isSet("max-snapshots")) {
    log.warn("--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.");
  }
  if (settings.isSet("v2-deprecation")) {
    log.warn(
      "--v2-deprecation is deprecated and scheduled for removal in v3.8. " +
        "The default value is enforced, ignoring user input.",
    );
  }
  for (const { flag } of settings.all()) {
    if (flag.kind === "ignored") {
      log.warn("flag is no longer supported - ignoring", { "flag-name": flag.name });
    }
  }
  for (const name of ["raft-read-timeout", "raft-write-timeout"]) {
    if (settings.number(name) >= RAFT_TIMEOUT_MS_MIN) continue;
    log.info(`${name} increased to minimum value: ${formatDuration(RAFT_TIMEOUT_MS_MIN)}`);
  }
  if (config.peerLocalAddress === "") {
    log.warn("unable to set a member local address due to lack of suitable local addresses", {
      "advertise-peer-urls": config.initialAdvertisePeerUrls.map(({ text }) => text),
    });
  }
  if (config.unsafeNoFsync) {
    log.warn(
      "UNSAFE: fsync is off (--unsafe-no-fsync). A machine crash loses acknowledged writes and may corrupt the WAL.",
    );
  }
}
