/** Facts for `decide`: plain ones to vary, and random ones. */

import { EtcdError } from "../../../src/client/error.ts";
import {
  ELECTION_MS,
  IDLE_MS,
  type Link,
  type OpenCall,
  type Probe,
  RECENT_MS,
  STEP_MS,
  type Suspicion,
  SUSPICION_MS,
  type View,
  type WaitingCall,
} from "../../../src/client/failover/facts.ts";
import type { Random } from "../../simulation/world/random.ts";

export const NOW_MS = 100_000;
export const NO_LEADER = new EtcdError("UNAVAILABLE", "etcdserver: no leader");

export function probed(outcome: Probe["outcome"], agoMs: number, rest: Partial<Probe> = {}): Probe {
  return { outcome, endedMs: NOW_MS - agoMs, latencyMs: 0, usualMs: 0, ...rest };
}

export function suspected(agoMs: number, rest: Partial<Suspicion> = {}): Suspicion {
  return { sinceMs: NOW_MS - agoMs, usualMs: 0, wasQuiet: false, trialCount: 0, trialMs: NOW_MS - agoMs, ...rest };
}

export function opened(agoMs: number, rest: Partial<OpenCall> = {}): OpenCall {
  const sinceMs = NOW_MS - agoMs;
  const ignore = () => {};
  return {
    ...{ path: "/etcdserverpb.KV/Range", sinceMs, hedgedMs: sinceMs, uploadMs: 0, hasResponded: false },
    listener: { patienceMs: SUSPICION_MS, onMessage: ignore, onEnd: ignore },
    call: { send: ignore, end: ignore, pause: ignore, resume: ignore, cancel: ignore },
    ...rest,
  };
}

/** A gRPC connection that has just been used, but is not trusted and was never probed. */
export function linkWith(facts: Partial<Link> = {}): Link {
  return {
    ...{ role: "endpoint", transport: { isConnected: true }, calls: new Set(), suspicion: undefined },
    ...{ lastProbe: probed("serving", Infinity), slowest: probed("serving", Infinity), isTrusted: false, readCount: 0 },
    ...{ askedMs: Infinity, owedMs: Infinity, usedMs: NOW_MS, checkedMs: -Infinity },
    ...facts,
  };
}

/** The first link is the current one. */
export function viewOf(links: readonly Link[]): View {
  const endpoints = links.filter(({ role }) => role === "endpoint");
  return { nowMs: NOW_MS, current: links[0], endpoints, links, expectsHeartbeats: true };
}

/** The ages at each limit of failover, and just below it. */
const AGES_MS = [0, 1, STEP_MS, SUSPICION_MS, ELECTION_MS, IDLE_MS, 2 * ELECTION_MS, RECENT_MS, 20_000]
  .flatMap((ms) => [ms, Math.max(0, ms - 1)]);

export function drawFacts(random: Random): { view: View; call: WaitingCall } {
  const age = () => random.pick(AGES_MS);
  const latency = () => random.pick([0, 0, 10, 300]);
  const since = (chance: number) => random.chance(chance) ? NOW_MS - age() : Infinity;
  const kind = random.pick<Link["transport"] | "gRPC">([
    "gRPC",
    "gRPC",
    { isSpread: true },
    { isSpread: true, isInPage: true },
    { isSpread: true, trustMs: 50 },
  ]);
  const drawProbe = (): Probe => {
    const outcome = random.pick(["serving", "refusing", "unreachable"] as const);
    const error = outcome === "refusing" && random.chance(0.7) ? NO_LEADER : undefined;
    return probed(outcome, random.chance(0.3) ? Infinity : age(), { error, latencyMs: latency(), usualMs: latency() });
  };
  const drawLink = (role: Link["role"]): Link =>
    linkWith({
      role,
      transport: kind === "gRPC" ? { isConnected: random.chance(0.8), canListen: random.chance(0.5) } : kind,
      calls: new Set(
        Array.from({ length: random.below(3) }, () => opened(age(), { hasResponded: random.chance(0.5) })),
      ),
      suspicion: random.chance(0.5)
        ? suspected(age(), { usualMs: latency(), wasQuiet: random.chance(0.5), trialCount: random.below(3) })
        : undefined,
      ...{ lastProbe: drawProbe(), askedMs: since(0.5), owedMs: since(0.3), usedMs: NOW_MS - age() },
      ...{ isTrusted: random.chance(0.25), readCount: random.below(2) },
    });
  const roles = Array<Link["role"]>(random.pick([1, 1, 2, 3])).fill("endpoint");
  const links = [...roles, ...(["trial", "retired"] as const).filter(() => random.chance(0.3))].map(drawLink);
  for (const { suspicion } of links) {
    if (!suspicion || random.chance(0.4)) continue;
    const rival = random.pick(links);
    const probe = random.chance(0.3) ? rival.lastProbe : drawProbe();
    suspicion.challenge = { rival, probe, sinceMs: NOW_MS - age(), readCount: 0 };
  }
  const need = random.pick(["connection", "response", "quorum"] as const);
  const isFollowing = need === "connection" && random.chance(0.3);
  return { view: viewOf(links), call: { need, isFollowing, sinceMs: NOW_MS - age() } };
}
