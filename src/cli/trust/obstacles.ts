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

/** A client refuses a member before it shows its own certificate, so only its address is certain. */
export interface Distrust {
  readonly address: string;
  /** The names of the clients that have connected from this address. */
  readonly names: readonly string[];
  readonly members: readonly string[];
}

/** The JSON output has these fields. */
export type Obstacle =
  | { readonly kind: "FILE_DIFFERS" | "OTHER_SECRET"; readonly member: string; readonly cas: readonly string[] }
  | { readonly kind: "FILE_IGNORED" | "MEMBER_UNHEARD" | "CLIENTS_MISSING"; readonly member: string }
  | { readonly kind: "RECORD_SHORT"; readonly member: string; readonly recordedMs: number }
  | { readonly kind: "CLIENT_OUTDATED" | "CLIENT_UNVERIFIED" | "CLIENT_TRUST_UNSEEN" } & Client
  | { readonly kind: "CLIENT_DISTRUSTS" } & Distrust;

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
    ...needsTrust(plan) ? distrustObstacles(members) : [],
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
    const renewedAgeMs = Math.min(...all.filter((one) => isRenewed(plan, one)).map((one) => Number(one.opened_age_ms)));
    const recent = all.filter((one) => one.open_count > 0 || one.idle_ms < plan.recentMs);
    const outdated = recent.filter((one) =>
      !isRenewed(plan, one) && (one.open_count > 0 || one.opened_age_ms <= renewedAgeMs)
    );
    if (outdated.length > 0) return [clientObstacle(all[0].ca ? "CLIENT_OUTDATED" : "CLIENT_UNVERIFIED", outdated)];
    if (!needsTrust(plan) || all.some((one) => showsTrust(plan, one))) return [];
    // A client that gets the members' public certificate needs no CA of a secret.
    const unseen = recent.filter(({ member_ca }) => member_ca !== "");
    return unseen.length === 0 ? [] : [clientObstacle("CLIENT_TRUST_UNSEEN", unseen)];
  }).sort((a, b) => a.name.localeCompare(b.name, "en") || a.address.localeCompare(b.address, "en"));
}

/** Returns whether the client's own certificate, or its copy of the file, allows the step. */
function isRenewed({ step, signingCa }: Plan, { ca, held_cas }: Sighting): boolean {
  return ca === signingCa || (step === "switch" ? held_cas.includes(signingCa) : ca === "");
}

/**
 * Clients can show that they trust the new CA only once the members sign with it, and must do so while `--back` still
 * works. An abandoned rotation returns to the CA that they have trusted all along.
 */
function needsTrust({ step, isAbandoned }: Plan): boolean {
  return step === "remove" && !isAbandoned;
}

/**
 * A client's own certificate shows nothing here: kube-apiserver reads a new one without its new ca.crt. Only a holder
 * of the secret file derives both from the same contents.
 */
function showsTrust({ signingCa }: Plan, { member_ca, held_cas }: Sighting): boolean {
  return member_ca === signingCa || held_cas.includes(signingCa);
}

function distrustObstacles(members: readonly MemberSecretUse[]): Obstacle[] {
  const named = members.flatMap(({ clients }) => clients).filter(({ name, held_cas }) => name && held_cas.length === 0);
  const byAddress = Map.groupBy(named, ({ address }) => address);
  return [...new Set(members.flatMap((one) => one.distrusting_addresses))].sort().map((address) => ({
    kind: "CLIENT_DISTRUSTS",
    address,
    names: [...new Set(byAddress.get(address)?.map(({ name }) => name))].sort(),
    members: members.filter((one) => one.distrusting_addresses.includes(address)).map(({ member }) => member),
  }));
}

function clientObstacle(kind: Extract<Obstacle, Client>["kind"], sightings: readonly Sighting[]): Obstacle & Client {
  const [{ name, address, ca, held_cas }] = sightings;
  return {
    kind,
    name,
    address,
    ca: ca || null,
    hasSecretFile: held_cas.length > 0,
    isConnected: sightings.some(({ open_count }) => open_count > 0),
    idleMs: Math.min(...sightings.map(({ idle_ms }) => Number(idle_ms))),
    members: [...new Set(sightings.map(({ member }) => member))],
  };
}
