/** Makes this member's list of clients for Inspect.SecretUse. */

import type { ClientServer } from "../../http/mod.ts";
import { systemClock } from "../../io/system/mod.ts";
import type { SecretUseReport } from "../../member/mod.ts";
import type { Security } from "../../transport/tls/mod.ts";
import { type ClientRecord, type RecentClient, RecentClients } from "./recent_clients.ts";
import { certificateOf, shortened } from "./report.ts";

export const LISTED_CLIENTS_MAX = 5000;

/**
 * Starts to record a thread's clients, unless the member has no TLS. The returned function first loads the secret
 * file, so that a member never reports a secret that one of its threads lacks.
 */
export function watchSecretUse(
  { connections }: ClientServer,
  security: Security | undefined,
): (() => Promise<ClientRecord>) | undefined {
  if (security === undefined) return undefined;
  const recent = new RecentClients(systemClock);
  connections.observer = recent.observe;
  return async () => {
    await security.reloadSecret();
    return recent.list((certificate) => security.isRevoked(certificate));
  };
}

/**
 * `records` begins with the core thread's, which is as old as the member. The item of a front thread is undefined if
 * that has not responded. `ca` is that of the request, and `signingCa` the one that signs now.
 */
export function secretUseReport(
  records: readonly [ClientRecord, ...(ClientRecord | undefined)[]],
  ca: string,
  signingCa: string,
): Pick<SecretUseReport, "clients" | "recordedMs" | "isPartial"> {
  const all = records.flatMap((record) => record?.clients ?? []);
  // A client's connection from before the members signed with `ca` can prevent a step, whatever its own certificate.
  const { others = [], renewed = [] } = Object.groupBy(
    all,
    (client) => client.ca === ca && (client.memberCa === ca || signingCa !== ca) ? "renewed" : "others",
  );
  // The connections that show a client's trust must be listed if its earlier ones are.
  const doubted = new Set(others.map(keyOf));
  const { proofs = [], rest = [] } = Object.groupBy(renewed, (one) => doubted.has(keyOf(one)) ? "proofs" : "rest");
  const listed = [...others, ...proofs, ...rest].slice(0, LISTED_CLIENTS_MAX);
  const recordedMs = Math.min(records[0].uptimeMs, ...records.map((record) => record?.forgottenAgeMs ?? Infinity));
  return {
    clients: listed.map((client) => ({
      ...client,
      name: shortened(client.name),
      user: shortened(client.user),
      certificate: certificateOf(client.certificate),
      heldCas: [...client.heldCas],
      openedAgeMs: BigInt(Math.round(client.openedAgeMs)),
      idleMs: BigInt(Math.round(client.idleMs)),
    })),
    recordedMs: BigInt(Math.floor(recordedMs)),
    isPartial: records.includes(undefined) || others.length + proofs.length > LISTED_CLIENTS_MAX,
  };
}

function keyOf({ name, address }: RecentClient): string {
  return JSON.stringify([name, address]);
}
