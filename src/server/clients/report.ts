/** Makes this member's part of the response to Inspect.Clients. */

import { attempt } from "../../base/errors/attempt.ts";
import { SECRET_GENERATION } from "../../base/tls/revocations.ts";
import { type Census, joinCensuses } from "../../http/mod.ts";
import type { ClientsReport } from "../../member/mod.ts";
import { type CertificateSummary, summarizeCertificate } from "../../transport/tls/mod.ts";
import type { Refusal } from "./refusals.ts";

/** Clients choose most texts, so longer ones are cut. */
const TEXT_LENGTH_MAX = 256;
const PROTOCOLS = { http1: "HTTP/1.1", http2: "HTTP/2" } as const;

/** `censuses` has an item for each thread, which is undefined if that has not responded. */
export function clientsReport(
  censuses: readonly (Census | undefined)[],
  refusals: readonly Refusal[],
): ClientsReport {
  const { groups, connectionCount } = joinCensuses(censuses.filter((one) => one !== undefined));
  return {
    groups: groups.map(({ user, version, certificate, ...rest }) => ({
      ...rest,
      user: shortened(user),
      protocol: PROTOCOLS[version],
      certificate: certificateOf(certificate && attempt(() => summarizeCertificate(certificate))),
    })),
    connectionCount,
    isPartial: censuses.includes(undefined),
    refusals: refusals.map(({ address, reason, certificate, count, wallMs }) => ({
      address,
      reason: shortened(reason),
      certificate: certificateOf(certificate),
      count,
      timeMs: BigInt(Math.round(wallMs)),
    })),
  };
}

export function certificateOf(
  summary: CertificateSummary | undefined,
): { name: string; serial: string; ca: string; generation?: number; expiryMs: bigint } | undefined {
  if (summary === undefined) return undefined;
  const [name, serial, ca] = [summary.name, summary.serial, summary.ca].map(shortened);
  const generation = summary.generation === SECRET_GENERATION ? 0 : summary.generation;
  return { name, serial, ca, generation, expiryMs: BigInt(summary.notAfterMs) };
}

export function shortened(text: string): string {
  return text.slice(0, TEXT_LENGTH_MAX).toWellFormed();
}
