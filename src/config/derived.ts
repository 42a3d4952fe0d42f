/** The fields of `Config` that follow from several flags together. */

import { isIP } from "node:net";
import { isLoopbackHost, isWildcardHost } from "../base/addresses.ts";
import { readAudit } from "./audit_settings.ts";
import { readAutopilot } from "./autopilot_settings.ts";
import { readBackup } from "./backup_settings.ts";
import { readBudget } from "./client_budget.ts";
import type { TracingOptions } from "../observability/mod.ts";
import { readDiscovery } from "./discovery_settings.ts";
import type { FlagConfig, Settings } from "./flags/mod.ts";
import { readJoin } from "./join_settings.ts";
import { JOURNAL, parseRotation, type Rotation } from "../observability/log/mod.ts";
import { parseRetention } from "./retention.ts";
import { type MemberUrl, parseUrls } from "../cluster/membership/mod.ts";
import { readPortSecurity } from "./port_security.ts";
import { isAdoptingSecret, urlsOf } from "./secret_settings.ts";
import { chosenNetworkUrl } from "./protections.ts";
import { readProvider } from "./provider.ts";

type Derived = Readonly<ReturnType<typeof derive>>;

/** One field for each flag, and what follows from several flags together. */
export type Config = Omit<FlagConfig, keyof Derived> & Derived;

const DEFAULT_PEER_URL = "http://localhost:2380";
const DEFAULT_CLIENT_URL = "http://localhost:2379";
const DEFAULT_NAME = "default";

/** Computes the derived fields. A field that is named like a flag replaces that flag's plain value in `Config`. */
export function derive(flags: FlagConfig, settings: Settings, defaultHost: string | undefined) {
  const { name, secretFile, initialCluster, walDir } = flags;
  const withScheme = (url: string): string => secretFile === "" ? url : url.replace("http:", "https:");
  const listenPeerUrls = listenUrls(settings, "listen-peer-urls");
  const listenClientUrls = listenUrls(settings, "listen-client-urls");
  const initialAdvertisePeerUrls = reachable(
    urlsOf(settings, "initial-advertise-peer-urls"),
    withScheme(DEFAULT_PEER_URL),
    listenPeerUrls,
    defaultHost,
  );
  const advertiseClientUrls = reachable(
    advertisedClientUrls(settings),
    withScheme(DEFAULT_CLIENT_URL),
    listenClientUrls,
    defaultHost,
  );
  const listenClientHttpUrls = listenUrls(settings, "listen-client-http-urls");
  const listenMetricsUrls = listenUrls(settings, "listen-metrics-urls");
  const autopilot = readAutopilot(settings);
  // Both ports' certificates get the same hosts, since a client may know a member by the name that its peers use.
  const hosts = [
    ...initialAdvertisePeerUrls,
    ...advertiseClientUrls,
    ...listenPeerUrls,
    ...listenClientUrls,
    ...listenClientHttpUrls,
    ...listenMetricsUrls,
  ].filter(({ path }) => !path).map(({ host }) => host);
  if (autopilot?.peers.length === 1) hosts.push(autopilot.peers[0].host);
  const discovery = readDiscovery(settings);
  const isInitialClusterDefault = initialCluster === `${DEFAULT_NAME}=${DEFAULT_PEER_URL}`;
  const dataDir = flags.dataDir || `${name}.etcd`;
  const memberDir = joinPath(dataDir, "member");
  const featureGates = settings.gates();
  // Zero in either flag selects grpc-go's defaults for both.
  const hasKeepalive = flags.grpcKeepaliveIntervalMs !== 0 && flags.grpcKeepaliveTimeoutMs !== 0;
  return {
    dataDir,
    memberDir,
    walDir: walDir || joinPath(memberDir, "wal"),
    isWalDirDedicated: walDir !== "",

    listenClientUrls,
    listenClientHttpUrls,
    listenPeerUrls,
    listenMetricsUrls,
    advertiseClientUrls,
    initialAdvertisePeerUrls,
    advertisesPeerUrls: settings.isSet("initial-advertise-peer-urls"),
    /**
     * The source address of peer connections. It is undefined without the gate SetMemberLocalAddr, and empty if no
     * advertised peer URL has a suitable IP address. In both cases the system chooses one.
     */
    peerLocalAddress: featureGates.get("SetMemberLocalAddr") ? ownAddress(initialAdvertisePeerUrls) : undefined,
    initialCluster: (name !== DEFAULT_NAME || secretFile !== "") && isInitialClusterDefault
      ? initialAdvertisePeerUrls.map((url) => `${name}=${url.text}`).join(",")
      : initialCluster,
    initialClusterToken: discovery?.kind === "registry" ? discovery.registry.token : flags.initialClusterToken,

    // Each of these is undefined if its feature is off.
    discovery,
    autopilot,
    join: readJoin(settings),
    autoCompactionRetention: parseRetention(flags.autoCompactionMode, flags.autoCompactionRetention),
    provider: readProvider(settings),
    audit: readAudit(settings),
    backup: readBackup(settings),
    logRotation: readRotation(flags),

    featureGates,
    hasCompactHashCheck: featureGates.get("CompactHashCheck")!,
    hasInitialCorruptCheck: featureGates.get("InitialCorruptCheck")!,
    hasLeaseCheckpoint: featureGates.get("LeaseCheckpoint")!,

    budget: readBudget(settings),
    // With TLS, etcd usually enforces no minimum, so its clients may ping more often than the default allows.
    grpcKeepaliveMinTimeMs: settings.isSet("grpc-keepalive-min-time") ? flags.grpcKeepaliveMinTimeMs : 0,
    grpcKeepaliveIntervalMs: hasKeepalive ? flags.grpcKeepaliveIntervalMs : 7_200_000,
    grpcKeepaliveTimeoutMs: hasKeepalive ? flags.grpcKeepaliveTimeoutMs : 20_000,
    isAdoptingSecret: isAdoptingSecret(settings),
    chosenNetworkUrl: chosenNetworkUrl(settings),
    clientSecurity: readPortSecurity(settings, "client", hosts),
    peerSecurity: readPortSecurity(settings, "peer", hosts),

    /** The format of the server log. "auto" selects the console format on a terminal, and JSON elsewhere. */
    logFormat: (settings.isSet("log-format") && flags.logFormat) || "auto" as const,
    // As in etcd, the debug log level also enables pprof.
    enablePprof: flags.enablePprof || settings.string("log-level") === "debug",
    tracing: readTracing(flags),
    doubts: settings.verdicts.doubts(),
  };
}

/**
 * Returns a flag's listen URLs, without IPv6 URLs whose scheme and port are also listed for 0.0.0.0. A listener on
 * 0.0.0.0 serves IPv6 too, so a second listener would find its port in use.
 */
function listenUrls(settings: Settings, name: string): MemberUrl[] {
  const urls = urlsOf(settings, name);
  const isCovered = ({ scheme, host, port }: MemberUrl): boolean =>
    isIP(host) === 6 && urls.some((url) => url.host === "0.0.0.0" && url.scheme === scheme && url.port === port);
  return urls.filter((url) => !isCovered(url));
}

/** Returns the first IP address in the URLs that is neither a loopback nor a wildcard address, or "". */
function ownAddress(urls: readonly MemberUrl[]): string {
  return urls.find(({ host }) => isIP(host) !== 0 && !isLoopbackHost(host) && !isWildcardHost(host))?.host ?? "";
}

/** `--advertise-client-urls` has no default if `--listen-client-urls` is set, except in a configuration file. */
function advertisedClientUrls(settings: Settings): MemberUrl[] {
  const isFromFile = settings.all().some((setting) => setting.source === "file");
  const isLeftOut = settings.isSet("listen-client-urls") && !settings.isSet("advertise-client-urls");
  return isLeftOut && !isFromFile ? [] : urlsOf(settings, "advertise-client-urls");
}

/** Replaces "localhost" in a default advertised URL with the machine's address, if the member listens on 0.0.0.0. */
function reachable(
  advertised: MemberUrl[],
  defaultUrl: string,
  listening: readonly MemberUrl[],
  defaultHost: string | undefined,
): MemberUrl[] {
  const isDefault = advertised.length === 1 && advertised[0].text === defaultUrl;
  if (defaultHost === undefined || !isDefault || listening[0]?.host !== "0.0.0.0") return advertised;
  return parseUrls([`${advertised[0].scheme}://${defaultHost}:${listening[0].port}`]);
}

function readTracing(flags: FlagConfig): TracingOptions {
  const { distributedTracingSamplingRate: samplesPerMillion, enableDistributedTracing: isEnabled } = flags;
  const problem = samplesPerMillion < 0
    ? "must be positive"
    : samplesPerMillion > 1_000_000
    ? "must be less than 1000000"
    : undefined;
  if (isEnabled && problem !== undefined) {
    throw new Error(`distributed tracing configurition is not valid: (tracing sampling rate ${problem})`);
  }
  return {
    isEnabled,
    samplesPerMillion,
    address: flags.distributedTracingAddress,
    serviceName: flags.distributedTracingServiceName,
    instanceId: flags.distributedTracingInstanceId,
  };
}

function readRotation(flags: FlagConfig): Rotation | undefined {
  if (!flags.enableLogRotation) return undefined;
  if (flags.logOutputs.filter((output) => !NO_FILES.has(output)).length !== 1) {
    throw new Error("--log-outputs requires a single file path when --log-rotate-config-json is defined");
  }
  return parseRotation(flags.logRotationConfigJson);
}

/** The values of `--log-outputs` that are not file paths. */
const NO_FILES: ReadonlySet<string> = new Set(["default", "stderr", "stdout", JOURNAL]);

function joinPath(directory: string, name: string): string {
  return directory.endsWith("/") ? directory + name : `${directory}/${name}`;
}
