/** Makes this member's list of clients for Inspect.SecretUse. */

import type { ClientServer } from "../../http/mod.ts";
import { systemClock } from "../../io/system/mod.ts";
import type { SecretUseReport } from "../../member/mod.ts";
import type { Security } from "../../transport/tls/mod.ts";
import { type ClientRecord, RecentClients } from "./recent_clients.ts";
import { shortened } from "./report.ts";

export const LISTED_CLIENTS_MAX = 5000;

/**
 * Starts to record a thread's clients, unless the member has no secret. The returned function first loads the secret
 * file, so that a member never reports a secret that one of its threads lacks.
 */
export function watchSecretUse(
  { connections }: ClientServer,
  security: Security | undefined,
): (() => Promise<ClientRecord>) | undefined {
  if (security?.options.secret === undefined) return undefined;
  const recent = new RecentClients(systemClock);
  connections.observer = recent.observe;
  return async () => {
    await security.reloadSecret();
    return recent.list();
  };
}

/**
 * `records` begins with the core thread's, which is as old as the member. The item of a front thread is undefined if
 * that has not responded.
 */
export function secretUseReport(
  records: readonly [ClientRecord, ...(ClientRecord | undefined)[]],
  ca: string,
): Pick<SecretUseReport, "clients" | "recordedMs" | "isPartial"> {
  const all = records.flatMap((record) => record?.clients ?? []);
  const others = all.filter((client) => client.ca !== ca);
  const listed = [...others, ...all.filter((client) => client.ca === ca)].slice(0, LISTED_CLIENTS_MAX);
  const recordedMs = Math.min(records[0].uptimeMs, ...records.map((record) => record?.forgottenAgeMs ?? Infinity));
  return {
    clients: listed.map((client) => ({
      ...client,
      name: shortened(client.name),
      heldCas: [...client.heldCas],
      openedAgeMs: BigInt(Math.round(client.openedAgeMs)),
      idleMs: BigInt(Math.round(client.idleMs)),
    })),
    recordedMs: BigInt(Math.floor(recordedMs)),
    isPartial: records.includes(undefined) || others.length > LISTED_CLIENTS_MAX,
  };
}
