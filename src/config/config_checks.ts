/** What etcd refuses in a finished configuration, in its words. */
import { isIpAddress, type MemberUrl } from "../cluster/membership/mod.ts";
import type { Config } from "./config_schema.ts";

/** Election timeouts beyond this are refused: it is etcd's bound. */
const ELECTION_TIMEOUT_MAX_MS = 50_000;

/** In etcd's order; each gives etcd's text, or undefined where nothing is wrong. */
const CHECKS: ((config: Config) => string | undefined)[] = [
  checkLogger,
  checkLogOutputs,
  (config) => checkBindUrls(config.listenPeerUrls),
  (config) => checkBindUrls(config.listenClientUrls),
  (config) => checkBindUrls(config.listenClientHttpUrls),
  (config) => checkBindUrls(config.listenMetricsUrls),
  (config) => {
    const problem = checkHostUrls(config.initialAdvertisePeerUrls);
    if (problem === undefined) return undefined;
    const urls = joinUrls(config.initialAdvertisePeerUrls);
    return `--initial-advertise-peer-urls ${JSON.stringify(urls)} must be "host:port" (${problem})`;
  },
  (config) => {
    const problem = checkHostUrls(config.advertiseClientUrls);
    if (problem === undefined) return undefined;
    return `--advertise-client-urls ${JSON.stringify(joinUrls(config.advertiseClientUrls))} must be in the format ` +
      `"host:port", "unix:/path/to/socket" or "unixs:/path/to/socket" (${problem})`;
  },
  (config) =>
    config.heartbeatIntervalMs > 0
      ? undefined
      : `--heartbeat-interval must be >0 (set to ${config.heartbeatIntervalMs}ms)`,
  (config) =>
    config.electionTimeoutMs > 0 ? undefined : `--election-timeout must be >0 (set to ${config.electionTimeoutMs}ms)`,
  (config) =>
    5 * config.heartbeatIntervalMs <= config.electionTimeoutMs ? undefined : (
      `--election-timeout[${config.electionTimeoutMs}ms] should be at least as 5 times as ` +
      `--heartbeat-interval[${config.heartbeatIntervalMs}ms]`
    ),
  (config) =>
    config.electionTimeoutMs <= ELECTION_TIMEOUT_MAX_MS ? undefined : (
      `--election-timeout[${config.electionTimeoutMs}ms] is too long, and should be set less than ` +
      `${ELECTION_TIMEOUT_MAX_MS}ms`
    ),
  (config) => {
    const taken = new Set(config.listenClientUrls.map(addressOf));
    const shared = config.listenClientHttpUrls.find((url) => taken.has(addressOf(url)));
    if (shared === undefined) return undefined;
    return `cannot bind both --listen-client-urls and --listen-client-http-urls on the same url ${shared.text}`;
  },
  (config) =>
    config.advertiseClientUrls.length > 0
      ? undefined
      : "--advertise-client-urls is required when --listen-client-urls is set explicitly",
];

/** The first thing that keeps a member from starting with `config`; undefined: nothing does. */
export function configProblem(config: Config): string | undefined {
  for (const check of CHECKS) {
    const problem = check(config);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function checkLogger(config: Config): string | undefined {
  if (config.logger === "zap") return undefined;
  if (config.logger === "capnslog") return "--logger=capnslog is removed in v3.5";
  return `unknown logger option ${JSON.stringify(config.logger)}`;
}

function checkLogOutputs(config: Config): string | undefined {
  if (config.logOutputs.length > 1 && config.logOutputs.includes("default")) {
    return 'multi logoutput for "default" is not supported yet';
  }
  return undefined;
}

function addressOf({ host, port, path }: MemberUrl): string {
  return path || `${host}:${port}`;
}

function isUnix(url: MemberUrl): boolean {
  return url.scheme === "unix" || url.scheme === "unixs";
}

function checkBindUrls(urls: readonly MemberUrl[]): string | undefined {
  for (const url of urls) {
    if (isUnix(url) || url.host === "localhost" || isIpAddress(url.host)) continue;
    return `expected IP in URL for binding (${url.text})`;
  }
  return undefined;
}

function checkHostUrls(urls: readonly MemberUrl[]): string | undefined {
  for (const url of urls) {
    if (!isUnix(url) && url.host === "") return `unexpected empty host (${url.text})`;
  }
  return undefined;
}

function joinUrls(urls: readonly MemberUrl[]): string {
  return urls.map((url) => url.text).join(",");
}
