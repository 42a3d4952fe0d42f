/** The types and helpers that the rows of the decision tables (decide.ts) share. */

import { type Link, type OpenCall, type Probe, SUSPICION_MS, type View } from "./facts.ts";

export interface Action<Own extends Link = Link> {
  readonly kind:
    | "send"
    | "give_up"
    | "probe"
    | "listen"
    | "suspect"
    | "challenge"
    | "connect"
    | "keep"
    | "leave"
    | "close";
  readonly link: Own;
  /** The open calls to repeat if `kind` is "keep", or to end if it is "leave". */
  readonly calls?: readonly OpenCall[];
}

/**
 * One rule of a decision table. It returns an action, "wait" to stop without one, or undefined if it does not apply.
 */
export type Row<Subject> = (subject: Subject, view: View) => Action | "wait" | undefined;

/** Builds an action, or returns undefined if `link` is falsy, so that a row can pass `condition && link`. */
export function act(kind: Action["kind"], link: Link | false | undefined, calls?: OpenCall[]): Action | undefined {
  return link ? { kind, link, calls } : undefined;
}

/** Returns the outcome of the last probe, unless that probe ended before `sinceMs`. */
export function stateOf({ lastProbe }: Link, sinceMs: number): Probe["outcome"] | undefined {
  return lastProbe.endedMs >= sinceMs ? lastProbe.outcome : undefined;
}

export function isLate({ askedMs, isTrusted }: Link, nowMs: number): boolean {
  return nowMs >= askedMs + SUSPICION_MS && !isTrusted;
}

/**
 * Returns the connection whose probe is due. Probes start `headStartMs` apart, or sooner if the previous connection has
 * failed. A connection that has failed is probed again after `againMs`.
 */
export function nextToProbe<Own extends Link>(
  links: readonly Own[],
  sinceMs: number,
  nowMs: number,
  headStartMs: number,
  againMs: number,
): Own | undefined {
  let turnMs = sinceMs;
  for (const link of links) {
    const state = stateOf(link, sinceMs);
    if (link.askedMs === Infinity && nowMs >= (state ? link.lastProbe.endedMs + againMs : turnMs)) return link;
    if (!state && !isLate(link, nowMs)) turnMs += headStartMs;
  }
  return undefined;
}
