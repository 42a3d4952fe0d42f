/** Starvation and fairness, judged on the steps that a member's scheduler gave to greedy clients (world/contest.ts). */

import { CREDIT_MS_MAX, DEBT_MS_MAX, QUANTUM_MS } from "../../../src/transport/admission/time_account.ts";
import { Findings, type Report } from "./report.ts";

/** A job that always has more to do. */
export interface Contestant {
  /** A client by its number, or one of the other two classes of work. */
  readonly owner: number | "background" | "consensus";
  readonly stepMs: number;
}

export interface ContestRecord {
  readonly name: string;
  readonly contestants: readonly Contestant[];
  /** Who made each step, as an index into `contestants`. */
  readonly steps: readonly number[];
  /** Time that passed beside these steps, in pauses or slow clock readings. Any client may have been charged for it. */
  readonly unexplainedMs: number;
}

/** No job waits longer for its next step than its class allows, measured in the work that others did meanwhile. */
export function checkStarvation({ name, contestants, steps, unexplainedMs }: ContestRecord): Report {
  const findings = new Findings("jobs");
  const visitMs = QUANTUM_MS + Math.max(...contestants.map(({ stepMs }) => stepMs));
  const clientCount = new Set(clientsOf(contestants)).size;
  contestants.forEach(({ owner }, index) => {
    // An iteration is one client slice and one background slice. Two steps may lie at the far ends of two iterations.
    // The clock of a slow process runs ahead in promises and then stands still, which lengthens a slice by as much.
    let limitMs = 2 * (CREDIT_MS_MAX + 2 * visitMs) + unexplainedMs;
    if (typeof owner === "number") {
      // Its client pays off one visit of each of its connections, while every round serves all clients and the background.
      const connectionCount = contestants.filter((other) => other.owner === owner).length;
      const roundCount = connectionCount * (visitMs + Math.min(unexplainedMs, DEBT_MS_MAX)) / QUANTUM_MS;
      limitMs += (roundCount + 1) * clientCount * (QUANTUM_MS + visitMs);
    }
    let waitedMs = 0;
    let longestMs = 0;
    for (const step of steps) {
      waitedMs = step === index ? 0 : waitedMs + contestants[step].stepMs;
      longestMs = Math.max(longestMs, waitedMs);
    }
    findings.judge("jobs");
    if (longestMs <= limitMs) return;
    findings.violation(
      `${name}: job ${index} (${owner}) waited ${longestMs.toFixed(1)} ms, limit ${limitMs.toFixed(1)}`,
    );
  });
  return findings.finish();
}

/** Clients get the same time, whatever their steps cost and however many connections they have. */
export function checkFairness({ name, contestants, steps, unexplainedMs }: ContestRecord): Report {
  const findings = new Findings("clients");
  const servedMs = new Map(clientsOf(contestants).map((client) => [client, 0]));
  for (const step of steps) {
    const { owner, stepMs } = contestants[step];
    if (typeof owner === "number") servedMs.set(owner, servedMs.get(owner)! + stepMs);
  }
  // The bound of deficit round robin: a visit ahead or behind, and what was saved up at the start.
  const visitMs = QUANTUM_MS + Math.max(...contestants.map(({ stepMs }) => stepMs));
  const limitMs = 2 * visitMs + CREDIT_MS_MAX + unexplainedMs;
  const mostMs = Math.max(...servedMs.values());
  for (const [client, ms] of servedMs) {
    findings.judge("clients");
    if (mostMs - ms <= limitMs) continue;
    findings.violation(`${name}: client ${client} got ${ms.toFixed(1)} ms, and another ${mostMs.toFixed(1)}`);
  }
  return findings.finish();
}

function clientsOf(contestants: readonly Contestant[]): number[] {
  return contestants.flatMap(({ owner }) => typeof owner === "number" ? [owner] : []);
}
