/** What `doctor` learns about a member beyond its status: from its metrics, its clock and its certificate. */

import { isIP } from "node:net";
import { connect } from "node:tls";
import { quantileOf } from "../../base/histogram.ts";
import { targetOf } from "../../client/grpc/mod.ts";
import { clockOffsetOf, type Measurements } from "../../cluster/membership/mod.ts";
import { type ClientSettings, type Page, peerViewOf, readPage } from "../../connection/mod.ts";
import { isDerivedCaName } from "../../transport/tls/mod.ts";
import type { Survey, SurveyedMember } from "../overview/mod.ts";

/** Milliseconds that a TLS handshake may take. */
const HANDSHAKE_MS_MAX = 3000;
/** The resolution of HTTP's Date header. */
const DATE_PRECISION_MS = 1000;

const FSYNCS = "etcd_disk_wal_fsync_duration_seconds";
const ROUND_TRIPS = "etcd_network_peer_round_trip_time_seconds";

/**
 * Reads a member's latencies, features and clock offset from its /metrics response, and the remaining validity of its
 * certificate. Passes the metrics page to `onPage` if it can be read.
 */
export async function measure(
  endpoint: string,
  settings: ClientSettings,
  onPage: (page: Page) => void,
): Promise<Measurements> {
  const beforeMs = Date.now();
  const page = await readPage(settings, endpoint, "/metrics");
  const afterMs = Date.now();
  const endMs = await certificateEndMs(endpoint, settings);
  const certificate = endMs === undefined ? {} : { certificateRemainingMs: endMs - afterMs };
  if ("problem" in page) return certificate;
  onPage(page);
  const clockOffsetMs = page.dateMs && clockOffsetOf(page.dateMs, DATE_PRECISION_MS, beforeMs, afterMs);
  return {
    ...certificate,
    ...latenciesOf(page.text),
    ...featuresOf(page.text),
    clockOffsetMs,
  };
}

/** Adds to the survey the facts that `status` reads from each member's metrics. */
export async function withMetrics(seen: Survey, settings: ClientSettings): Promise<Survey> {
  const members = await Promise.all(seen.members.map(async (one) => {
    const page = one.response && await readPage(settings, one.response.endpoint, "/metrics");
    if (page === undefined || "problem" in page) return one;
    return { ...withPage(one, page), measured: featuresOf(page.text) };
  }));
  return { ...seen, members };
}

/** Adds a member's peer connections from its metrics page. */
export function withPage(one: SurveyedMember, page: Page | undefined): SurveyedMember {
  if (page === undefined) return one;
  const view = peerViewOf(page);
  return {
    ...one,
    connections: view?.id === one.id ? view.connections : undefined,
  };
}

function featuresOf(page: string): Measurements {
  return { ...backupOf(page), ...namespacesOf(page) };
}

/** Returns a metric's value from a Prometheus page, or NaN if it is missing. */
export function metricOf(page: string, name: string): number {
  return Number(new RegExp(`^${name} (\\S+)$`, "m").exec(page)?.[1].replace("Inf", "Infinity"));
}

export const STAGE_SECONDS = "keelson_stage_cpu_seconds_total";

/** The samples of a metric by the text of their labels, such as `front="0"`. */
export function samplesOf(page: string, name: string): Map<string, number> {
  const found = page.matchAll(new RegExp(`^${name}\\{(.*)\\} (\\S+)$`, "gm"));
  return new Map(found.map(([, labels, value]) => [labels, Number(value)]));
}

/** The sum of a metric over all its labels. It is 0 if the page lacks the metric. */
export function sumOf(page: string, name: string): number {
  return samplesOf(page, name).values().reduce((sum, value) => sum + value, 0);
}

/** Reads the state of the backup from a page of Prometheus metrics. */
export function backupOf(page: string): Measurements {
  const valueOf = (name: string) => metricOf(page, `keelson_backup_${name}`);
  const lagMs = valueOf("lag_seconds") * 1000;
  if (Number.isNaN(lagMs)) return {};
  const isRestorable = valueOf("restorable_timestamp_seconds") > 0;
  const failing = valueOf("failing");
  return { backup: { lagMs, isRestorable, isFailing: Number.isNaN(failing) ? undefined : failing > 0 } };
}

/** Reads the state of the namespaces from a page of Prometheus metrics. */
export function namespacesOf(page: string): Measurements {
  const valueOf = (name: string) => metricOf(page, `keelson_${name}`);
  const count = valueOf("namespaces");
  if (!Number.isNaN(count)) {
    return {
      namespaces: {
        count,
        ignoredCount: valueOf("namespaces_ignored"),
        committedRatio: valueOf("namespaces_committed_ratio"),
        lacksLimits: valueOf("namespaces_partly_enforced") > 0,
      },
    };
  }
  return /^etcd_server_version\b/m.test(page) ? { namespaces: "unsupported" } : {};
}

/** Reads the fsync and peer latencies from a page of Prometheus metrics. */
export function latenciesOf(page: string): Measurements {
  return {
    fsyncP99Ms: p99sOf(page, FSYNCS).get(""),
    peerRoundTrips: [...p99sOf(page, ROUND_TRIPS)].flatMap(([labels, p99Ms]) => {
      const id = /To="([0-9a-f]+)"/.exec(labels)?.[1];
      return id === undefined ? [] : [{ id: BigInt(`0x${id}`), p99Ms }];
    }),
  };
}

/** The 99th percentile in milliseconds of each series of a histogram that has samples, by its labels. */
function p99sOf(page: string, name: string): Map<string, number> {
  const buckets = [...page.matchAll(new RegExp(`^${name}_bucket\\{(.*?),?le="([^"]*)"\\} (\\S+)$`, "gm"))];
  const p99s = new Map<string, number>();
  for (const [labels, series] of Map.groupBy(buckets, ([, labels]) => labels)) {
    const bounds = series.slice(0, -1).map(([, , bound]) => Number(bound));
    const counts = series.map(([, , , count], index) => Number(count) - Number(series[index - 1]?.[3] ?? 0));
    const seconds = quantileOf(bounds, counts, 0.99);
    if (seconds > 0) p99s.set(labels, seconds * 1000);
  }
  return p99s;
}

/**
 * Returns when the member's certificate expires. Returns undefined without TLS, if the handshake fails, or if the
 * member renews the certificate from its secret.
 */
function certificateEndMs(endpoint: string, settings: ClientSettings): Promise<number | undefined> {
  const { host, port, path, tls } = targetOf(endpoint, settings.tls ?? (settings.skipsVerification ? {} : undefined));
  if (tls === undefined) return Promise.resolve(undefined);
  const at = path === undefined ? { host, port, servername: isIP(host) === 0 ? host : undefined } : { path };
  return new Promise((resolve) => {
    // Verification is off, because it would reject an expired certificate, and only the expiry date is needed.
    const socket = connect({ ...at, ...tls, rejectUnauthorized: false, timeout: HANDSHAKE_MS_MAX }, () => {
      const { issuer, valid_to: end } = socket.getPeerCertificate();
      resolve(isDerivedCaName(String(issuer?.CN)) ? undefined : Date.parse(end) || undefined);
      socket.destroy();
    });
    socket.on("error", () => resolve(undefined));
    socket.on("timeout", () => socket.destroy(new Error("no response")));
  });
}
