/**
 * Builds a member's `Config` from its settings, and validates it in etcd's order and with etcd's error texts.
 *
 * A `Config` is complete, valid and frozen. The code that uses it never reads flags or variables again.
 */

import { withCause } from "../base/text/pasted.ts";
import { isIpAddress, type MemberUrl } from "../cluster/membership/mod.ts";
import { type Config, derive } from "./derived.ts";
import { readFlagConfig, type Settings } from "./flags/mod.ts";
import { providerProblem } from "./provider.ts";
import { protectionProblem } from "./protections.ts";
import { secretProblem } from "./secret_settings.ts";

export type { Config };

/** An invalid configuration. The message is etcd's if etcd would refuse it too. */
export class ConfigError extends Error {
  override name = "ConfigError";
}

/**
 * Makes the configuration of the settings. Throws a ConfigError.
 *
 * `defaultHost` is the address of this machine that others can reach, if it is known: it replaces "localhost" in
 * default advertised URLs of a member that listens on every address.
 */
export function makeConfig(settings: Settings, defaultHost?: string): Config {
  try {
    const flags = readFlagConfig(settings);
    const config: Config = Object.freeze({ ...flags, ...derive(flags, settings, defaultHost) });
    const problem = protectionProblem(settings) ?? configProblem(config) ?? secretProblem(settings) ??
      providerProblem(settings);
    if (problem !== undefined) throw new Error(problem);
    return config;
  } catch (error) {
    throw new ConfigError(withCause((error as Error).message, settings.pastingMistakes()[0]));
  }
}

const CLIENT_URL_FORM = 'in the format "host:port", "unix:/path/to/socket" or "unixs:/path/to/socket"';

/** The checks, in etcd's order. Each returns etcd's error text, or undefined if it passes. */
const CHECKS: ((config: Config) => string | undefined)[] = [
  ({ listenPeerUrls, listenClientUrls, listenClientHttpUrls, listenMetricsUrls }) =>
    checkBindUrls([...listenPeerUrls, ...listenClientUrls, ...listenClientHttpUrls, ...listenMetricsUrls]),
  (config) => checkHostUrls("initial-advertise-peer-urls", config.initialAdvertisePeerUrls, '"host:port"'),
  (config) => checkHostUrls("advertise-client-urls", config.advertiseClientUrls, CLIENT_URL_FORM),
  (config) =>
    5 * config.heartbeatIntervalMs <= config.electionTimeoutMs ? undefined : (
      `--election-timeout[${config.electionTimeoutMs}ms] should be at least as 5 times as ` +
      `--heartbeat-interval[${config.heartbeatIntervalMs}ms]`
    ),
  (config) => {
    const taken = new Set(config.listenClientUrls.map(addressOf));
    const shared = config.listenClientHttpUrls.find((url) => taken.has(addressOf(url)));
    if (shared === undefined) return undefined;
    return `cannot bind both --listen-client-urls and --listen-client-http-urls on the same url ${shared.text}`;
  },
  ({ advertiseClientUrls, listenClientUrls, initialCluster, name }) => {
    if (advertiseClientUrls.length > 0) return undefined;
    // Also mention a wrong --name, which the operator would otherwise learn of only at the next start.
    const isListed = initialCluster === "" || initialCluster.split(",").some((entry) => entry.startsWith(`${name}=`));
    const example = listenClientUrls[0]?.text.replace(/\/\/(?:0\.0\.0\.0|\[::\]):/, "//HOST:");
    return "--advertise-client-urls is required when --listen-client-urls is set explicitly: " +
      `give the URL at which clients reach this member${example ? `, such as ${example}` : ""}` +
      (isListed ? "" : ". Also set --name and --initial-advertise-peer-urls to its entry in --initial-cluster");
  },
  ({ featureGates }) =>
    featureGates.get("LeaseCheckpointPersist") && !featureGates.get("LeaseCheckpoint")
      ? "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint"
      : undefined,
  ({ tlsMinVersion, tlsMaxVersion }) =>
    tlsMaxVersion !== "" && tlsMinVersion > tlsMaxVersion
      ? `min version (${tlsMinVersion}) is greater than max version (${tlsMaxVersion})`
      : undefined,
  ({ tlsMinVersion, cipherSuites }) =>
    tlsMinVersion === "TLS1.3" && cipherSuites.length > 0
      ? "cipher suites cannot be configured when only TLS1.3 is enabled"
      : undefined,
];

/** Returns the first problem that prevents a start with `config`, or undefined if there is none. */
function configProblem(config: Config): string | undefined {
  for (const check of CHECKS) {
    const problem = check(config);
    if (problem !== undefined) return problem;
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
  const named = urls.find((url) => !isUnix(url) && url.host !== "localhost" && !isIpAddress(url.host));
  return named && `expected IP in URL for binding (${named.text})`;
}

function checkHostUrls(flag: string, urls: readonly MemberUrl[], form: string): string | undefined {
  const hostless = urls.find((url) => !isUnix(url) && url.host === "");
  const given = JSON.stringify(urls.map((url) => url.text).join(","));
  return hostless && `--${flag} ${given} must be ${form} (unexpected empty host (${hostless.text}))`;
}
