/** Decides from the members' reports what prevents a step of a rotation. */

import type { MemberSecretUse, SecretUseResponse } from "../../client/messages/mod.ts";

/**
 * "add" adds a new secret, "switch" makes it sign, "remove" removes the secret that does not sign, and "abandon" makes
 * the old secret sign and last.
 */
export type Step = "add" | "switch" | "remove" | "abandon";

export interface Plan {
  readonly step: Step;
  /** The CAs of the file before the step, the signing one first. */
  readonly cas: readonly string[];
  /** The CA that will sign after the step. */
  readonly signingCa: string;
  /** Whether the rotation was abandoned, so that a member need not have received its secret. */
  readonly isAbandoned: boolean;
  /** A disconnected client counts if it was connected this recently. */
  readonly recentMs: number;
}

/** The connections of one client to all members. */
export interface Client {
  readonly name: string;
  readonly address: string;
  /** Null if it has no certificate from a secret. */
  readonly ca: string | null;
  readonly hasSecretFile: boolean;
  readonly isConnected: boolean;
  readonly idleMs: number;
  readonly members: readonly string[];
}

/** The JSON output has these fields. */
export type Obstacle =
  | { readonly kind: "FILE_DIFFERS" | "OTHER_SECRET"; readonly member: string; readonly cas: readonly string[] }
  | { readonly kind: "FILE_IGNORED" | "MEMBER_UNHEARD" | "CLIENTS_MISSING"; readonly member: string }
  | { readonly kind: "RECORD_SHORT"; readonly member: string; readonly recordedMs: number }
  | { readonly kind: "CLIENT_OUTDATED" | "CLIENT_UNVERIFIED" } & Client;

type Sighting = MemberSecretUse["clients"][number] & { readonly member: string };

export function obstaclesOf(plan: Plan, { members, unheard_members }: SecretUseResponse): Obstacle[] {
  const ofFiles = members.flatMap((member) => fileObstacle(plan, member) ?? []);
  // Going back is the remedy for an outage, so it waits neither for clients nor for members that are down.
  if (plan.step === "abandon") return ofFiles;
  const ofMembers = [...ofFiles, ...unheard_members.map((member) => ({ kind: "MEMBER_UNHEARD", member } as const))];
  // The clients of another cluster are of no interest.
  if (plan.step === "add" || ofFiles.some(({ kind }) => kind === "OTHER_SECRET")) return ofMembers;
  return [
    ...ofMembers,
    ...members.flatMap((member) => recordObstacles(plan, member)),
    ...clientObstacles(plan, members),
  ];
}

function fileObstacle(plan: Plan, { member, cas, is_file_ignored }: MemberSecretUse): Obstacle | undefined {
  if (!cas.some((ca) => plan.cas.includes(ca))) return { kind: "OTHER_SECRET", member, cas };
  if (plan.step === "abandon") return cas.includes(plan.signingCa) ? undefined : { kind: "FILE_DIFFERS", member, cas };
  if (is_file_ignored) return { kind: "FILE_IGNORED", member };
  const isCurrent = cas.join() === plan.cas.join() || (plan.isAbandoned && cas.join() === plan.signingCa);
  return isCurrent ? undefined : { kind: "FILE_DIFFERS", member, cas };
}

function recordObstacles({ recentMs }: Plan, { member, recorded_ms, is_partial }: MemberSecretUse): Obstacle[] {
  const recordedMs = Number(recorded_ms);
  return [
    ...is_partial ? [{ kind: "CLIENTS_MISSING", member } as const] : [],
    ...recordedMs < recentMs ? [{ kind: "RECORD_SHORT", member, recordedMs } as const] : [],
  ];
}

function clientObstacles(plan: Plan, members: readonly MemberSecretUse[]): Obstacle[] {
  const sightings = members.flatMap(({ member, clients }) => clients.map((client) => ({ ...client, member })));
  // The same name at another address may be another instance, so only its own address shows that a client is renewed.
  const byClient = Map.groupBy(
    sightings,
    ({ name, address, ca, held_cas }) => JSON.stringify([name, address, ca === "", held_cas.length > 0]),
  );
  return [...byClient.values()].flatMap((all) => {
    const readyAgeMs = Math.min(...all.filter((one) => isReady(plan, one)).map((one) => Number(one.opened_age_ms)));
    const unready = all.filter((one) =>
      !isReady(plan, one) &&
      (one.open_count > 0 || (one.idle_ms < plan.recentMs && one.opened_age_ms <= readyAgeMs))
    );
    return unready.length === 0 ? [] : [clientObstacle(unready)];
  }).sort((a, b) => a.name.localeCompare(b.name, "en") || a.address.localeCompare(b.address, "en"));
}

/**
 * A handshake does not show which CAs the client trusts. A certificate of the new CA stands for that, because
 * `cert issue` writes it together with both CAs.
 */
function isReady({ step, signingCa }: Plan, { ca, held_cas }: Sighting): boolean {
  return ca === signingCa || (step === "switch" ? held_cas.includes(signingCa) : ca === "");
}

function clientObstacle(sightings: readonly Sighting[]): Obstacle & Client {
  const [{ name, address, ca, held_cas }] = sightings;
  return {
    kind: ca === "" ? "CLIENT_UNVERIFIED" : "CLIENT_OUTDATED",
    name,
    address,
    ca: ca || null,
    hasSecretFile: held_cas.length > 0,
    isConnected: sightings.some(({ open_count }) => open_count > 0),
    idleMs: Math.min(...sightings.map(({ idle_ms }) => Number(idle_ms))),
    members: [...new Set(sightings.map(({ member }) => member))],
  };
}
