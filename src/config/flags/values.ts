/**
 * Values of flags as Go's `flag` and `strconv` packages read them. Each reader returns the value or throws an
 * error with Go's text, such as "parse error" or "value out of range".
 */

import { parseDuration } from "../../base/text/duration.ts";
import { parseBool, parseInteger } from "../../base/text/scalars.ts";
import { parseUrls } from "../../cluster/membership/mod.ts";

export function readBool(text: string): boolean {
  const value = parseBool(text);
  if (value === undefined) throw new Error("parse error");
  return value;
}

/** Parses a 64-bit integer, and clamps it to the safe range: nothing counts that far, so it is only compared. */
export function readInteger(text: string, type: "Int" | "Uint"): number {
  const value = parseInteger(text, 0, type);
  if (typeof value === "string") throw new Error(value === "invalid syntax" ? "parse error" : value);
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number(value), Number.MAX_SAFE_INTEGER));
}

/** Returns the duration in milliseconds. */
export function readDuration(text: string): number {
  const milliseconds = parseDuration(text);
  if (milliseconds === undefined) throw new Error("parse error");
  return milliseconds;
}

/** Returns a list sorted and without duplicates, since etcd keeps such lists as sets. */
export function readStringSet(entries: readonly string[]): string[] {
  return [...new Set(entries)].sort();
}

/** Comma-separated URLs in the form etcd writes them, without repetitions, sorted. */
export function readUrls(text: string): string[] {
  return [...new Set(parseUrls(text.split(",")).map((url) => url.text))];
}

/** The gates of etcd 3.7.1 with their defaults. */
const FEATURE_GATES: Readonly<Record<string, boolean>> = {
  AllAlpha: false,
  AllBeta: false,
  CompactHashCheck: false,
  FastLeaseKeepAlive: true,
  InitialCorruptCheck: false,
  LeaseCheckpoint: false,
  LeaseCheckpointPersist: false,
  PriorityRequest: false,
  SetMemberLocalAddr: false,
  StopGRPCServiceOnDefrag: false,
  TxnModeWriteWithSharedBuffer: true,
};

/** Parses a list such as "A=true,B=false". If a gate is named twice, the last value wins. */
export function readFeatureGates(text: string): Map<string, boolean> {
  const gates = new Map<string, boolean>();
  for (const part of text.split(",")) {
    if (part === "") continue;
    const equals = part.indexOf("=");
    const name = (equals < 0 ? part : part.slice(0, equals)).trim();
    if (equals < 0) throw new Error(`missing bool value for ${name}`);
    const value = part.slice(equals + 1).trim();
    if (parseBool(value) === undefined) {
      throw new Error(
        `invalid value of ${name}=${value}, err: strconv.ParseBool: parsing ${JSON.stringify(value)}: invalid syntax`,
      );
    }
    gates.set(name, readBool(value));
  }
  for (const name of gates.keys()) {
    if (!Object.hasOwn(FEATURE_GATES, name)) throw new Error(`unrecognized feature gate: ${name}`);
  }
  return gates;
}

/** Returns the state of every gate: its own setting, or else that of AllAlpha or AllBeta, or else its default. */
export function effectiveGates(named: ReadonlyMap<string, boolean>): Map<string, boolean> {
  const effective = new Map(Object.entries(FEATURE_GATES));
  for (const name of effective.keys()) {
    const all = BETA_GATES.has(name) ? named.get("AllBeta") : named.get("AllAlpha");
    const value = named.get(name) ?? all;
    if (value !== undefined) effective.set(name, value);
  }
  return effective;
}

const BETA_GATES = new Set(["AllBeta", "FastLeaseKeepAlive", "TxnModeWriteWithSharedBuffer"]);

/** How mature a feature is, as etcd names it. */
export function gateStage(name: string): "ALPHA" | "BETA" {
  return BETA_GATES.has(name) ? "BETA" : "ALPHA";
}
