/**
 * The client certificates that a cluster has revoked: single ones by serial number, and a user's by generation. No clock
 * decides. A certificate carries the generation that its user had when it was issued, and revoking the user raises that.
 */

import { isDerivedCaName } from "./ca_name.ts";

/** It is plain data, because the core thread sends it to the front threads. */
export interface Revocations {
  /** The serial numbers, in the form of `readSerialNumber`. */
  readonly serials: ReadonlySet<string>;
  /** The lowest generation that is still valid, by user. It is 0 for any other user. */
  readonly generations: ReadonlyMap<string, number>;
}

export const NO_REVOCATIONS: Revocations = { serials: new Set(), generations: new Map() };

/** The generation of the certificates that a holder of the cluster secret makes for itself. No revocation reaches it. */
export const SECRET_GENERATION = Infinity;
/** A generation has at most nine digits. */
export const GENERATION_MAX = 999_999_999;

/** How SECRET_GENERATION is written in a certificate (frozen). Any other generation is a decimal number. */
const SECRET_QUALIFIER = "secret";

export function qualifierOf(generation: number): string {
  return generation === SECRET_GENERATION ? SECRET_QUALIFIER : String(generation);
}

/**
 * Reads a subject's generationQualifier. Its usual values, such as "Jr.", count as none. So does SECRET_QUALIFIER unless
 * a secret's CA is the issuer, because another CA may sign whatever subject a client asks for.
 */
export function generationOf(qualifier: string, issuerName: string): number {
  if (qualifier === SECRET_QUALIFIER && isDerivedCaName(issuerName)) return SECRET_GENERATION;
  return /^\d{1,9}$/.test(qualifier) ? Number(qualifier) : 0;
}

/** Reads a serial number as `keelson clients` or OpenSSL prints it. Returns undefined for any other text. */
export function parseSerial(text: string): string | undefined {
  const digits = text.toLowerCase().replace(/^(?:serial=|0x)/, "").replaceAll(":", "");
  if (!/^[0-9a-f]{1,64}$/.test(digits)) return undefined;
  return (digits.length % 2 === 0 ? digits : `0${digits}`).replace(/^(?:00)+(?=..)/, "");
}

/** Returns why a certificate that authenticates as `user` is revoked, or undefined if it is not. */
export function revocationReason(
  { serials, generations }: Revocations,
  { serialNumber, generation }: { readonly serialNumber: string; readonly generation: number },
  user: string | undefined,
): string | undefined {
  if (serials.has(serialNumber)) return `certificate revoked: serial ${serialNumber}`;
  const needed = generations.get(user ?? "") ?? 0;
  if (generation >= needed) return undefined;
  return `certificate revoked: it has generation ${generation}, and its user needs ${needed}`;
}
