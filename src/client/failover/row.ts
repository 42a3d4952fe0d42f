/** What the rows of decide.ts have in common. */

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
  /** The open calls that "keep" repeats, or that "leave" ends. */
  readonly calls?: readonly OpenCall[];
}

/** Returns undefined if the row does not apply. With "wait" it applies, and nothing is to be done now. */
export type Row<Subject> = (subject: Subject, view: View) => Action | "wait" | undefined;

/** Undefined without a link, so that a row can give its condition as `condition && link`. */
export function act(kind: Action["kind"], link: Link | false | undefined, calls?: OpenCall[]): Action | undefined {
  return link ? { kind, link, calls } : undefined;
}

/** What a probe has shown since `sinceMs`, if anything. */
export function stateOf({ lastProbe }: Link, sinceMs: number): Probe["outcome"] | undefined {
  return lastProbe.endedMs >= sinceMs ? lastProbe.outcome : undefined;
}

export function isLate({ askedMs, isTrusted }: Link, nowMs: number): boolean {
  return nowMs >= askedMs + SUSPICION_MS && !isTrusted;
}

/** Each has a head start on the next, unless it fails sooner. One that has failed is probed again after `againMs`. */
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
