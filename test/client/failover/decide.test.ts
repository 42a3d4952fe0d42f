import { describe, expect, test } from "bun:test";
import * as callRows from "../../../src/client/failover/call_rows.ts";
import * as connectionRows from "../../../src/client/failover/connection_rows.ts";
import { decide, tableOf } from "../../../src/client/failover/decide.ts";
import {
  ELECTION_MS,
  type Link,
  type Need,
  RECENT_MS,
  STEP_MS,
  SUSPICION_MS,
  type View,
  type WaitingCall,
} from "../../../src/client/failover/facts.ts";
import type { Action } from "../../../src/client/failover/row.ts";
import { Random } from "../../simulation/world/random.ts";
import { drawFacts, linkWith, NO_LEADER, NOW_MS, opened, probed, suspected, viewOf } from "./facts.ts";

const { servingRivals: _, ...CONNECTION_ROWS } = connectionRows;

/** The subject is the call, or else the link at `at`. The action's link is that at `target`. Both default to the first. */
interface Example {
  readonly call?: WaitingCall;
  readonly links: readonly Link[];
  readonly at?: number;
  readonly kind: Action["kind"] | undefined;
  readonly target?: number;
}

const needing = (need: Need, isFollowing = false): WaitingCall => ({ need, isFollowing, sinceMs: NOW_MS });
const WRITE = needing("quorum");
const WITH_LEADER = needing("response");
const FOLLOWER = needing("connection", true);
const lastProbed = (outcome: "serving" | "refusing" | "unreachable") => linkWith({ lastProbe: probed(outcome, 0) });
const late = { askedMs: NOW_MS - SUSPICION_MS };
const silent = (agoMs = SUSPICION_MS) => linkWith({ ...late, suspicion: suspected(agoMs) });
const leaderless = linkWith({ suspicion: suspected(0), lastProbe: probed("refusing", 0, { error: NO_LEADER }) });

function challenged(agoMs: number, hasServedAgain: boolean, readCount = 0): Link[] {
  const rival = lastProbed("serving");
  const probe = hasServedAgain ? probed("serving", agoMs) : rival.lastProbe;
  const suspicion = suspected(ELECTION_MS, { challenge: { rival, probe, sinceMs: NOW_MS - agoMs, readCount: 0 } });
  return [linkWith({ ...late, suspicion, readCount }), rival];
}

/** For each row of the decision tables, an example of facts that this row decides. */
const EXAMPLES: Record<keyof typeof callRows | keyof typeof CONNECTION_ROWS, Example> = {
  waitBehindProbe: { call: FOLLOWER, links: [linkWith({ askedMs: NOW_MS })], kind: undefined },
  sendToCurrent: { call: WITH_LEADER, links: [leaderless], kind: "send" },
  sendIfWaitingIsUseless: { call: WRITE, links: [{ ...silent(), transport: { isInPage: true } }], kind: "send" },
  suspectQuietConnection: { call: WITH_LEADER, links: [linkWith()], kind: "suspect" },
  sendToUnsuspected: { call: WRITE, links: [linkWith({ isTrusted: true })], kind: "send" },
  sendAfterTwoElections: { call: WRITE, links: [silent(2 * ELECTION_MS)], kind: "send" },
  holdWhileSilent: { call: WITH_LEADER, links: [silent(2 * ELECTION_MS - 1)], kind: undefined },
  holdWithoutLeader: { call: WRITE, links: [leaderless], kind: undefined },
  sendToTrusted: { call: WRITE, links: [linkWith({ isTrusted: true }), lastProbed("serving")], kind: "send" },
  sendToServing: { call: WRITE, links: [lastProbed("refusing"), lastProbed("serving")], kind: "send", target: 1 },
  sendToResponding: { call: WITH_LEADER, links: [linkWith(late), lastProbed("refusing")], kind: "send", target: 1 },
  suspectLateCurrent: { call: WRITE, links: [linkWith(late), lastProbed("refusing")], kind: "suspect" },
  probeNextEndpoint: { call: WRITE, links: [lastProbed("unreachable"), linkWith()], kind: "probe", target: 1 },
  giveUpIfAllUnreachable: {
    call: WRITE,
    links: [lastProbed("unreachable"), lastProbed("unreachable")],
    kind: "give_up",
  },

  closeUselessTrial: { links: [linkWith(), linkWith({ role: "trial" })], at: 1, kind: "close", target: 1 },
  closeDrained: { links: [linkWith(), linkWith({ role: "retired" })], at: 1, kind: "close", target: 1 },
  suspectOverdue: { links: [linkWith({ calls: new Set([opened(SUSPICION_MS)]) })], kind: "suspect" },
  askForHeartbeats: {
    links: [linkWith({ transport: { canListen: true }, usedMs: NOW_MS - ELECTION_MS })],
    kind: "listen",
  },
  keepServing: { links: [{ ...lastProbed("serving"), suspicion: suspected(1) }, lastProbed("serving")], kind: "keep" },
  keepUnused: { links: [{ ...silent(), usedMs: NOW_MS - RECENT_MS }], kind: "keep" },
  challengeByRival: { links: [silent(), lastProbed("serving")], kind: "challenge", target: 1 },
  leaveForRefusing: {
    links: [{ ...lastProbed("unreachable"), suspicion: suspected(1) }, lastProbed("refusing")],
    kind: "leave",
    target: 1,
  },
  probeInTurn: { links: [silent(), linkWith()], kind: "probe", target: 1 },
  openTrial: { links: [silent(ELECTION_MS)], kind: "connect" },
  awaitSecondProbe: { links: challenged(STEP_MS, false), kind: undefined },
  awaitMargin: { links: challenged(STEP_MS - 1, true), kind: undefined },
  keepReading: { links: challenged(STEP_MS, true, 1), kind: "keep" },
  leaveForRival: { links: challenged(STEP_MS, true), kind: "leave", target: 1 },
};

function decidingRow(subject: WaitingCall | Link, view: View): string | undefined {
  return tableOf(subject, view).find((row) => row(subject as never, view))?.name;
}

test.each(Object.entries(EXAMPLES))("the row %s decides its example", (name, { call, links, at, kind, target }) => {
  const subject = call ?? links[at ?? 0];
  const view = viewOf(links);
  const action = decide(subject, view);
  expect([decidingRow(subject, view), action?.kind]).toEqual([name, kind]);
  if (action) expect(action.link).toBe(links[target ?? 0]);
});

test("a connection that is left keeps the calls that still have patience", () => {
  const [suspect, rival] = challenged(STEP_MS, true);
  const calls = [opened(SUSPICION_MS), opened(SUSPICION_MS - 1)];
  const link = { ...suspect, calls: new Set(calls) };
  expect(decide(link, viewOf([link, rival]))?.calls).toEqual([calls[0]]);
});

describe("on random facts", () => {
  const random = new Random(1);
  const all = Array.from({ length: 20_000 }, () => drawFacts(random));
  const hasResponded = ({ lastProbe, suspicion }: Link) => lastProbe.endedMs >= suspicion!.sinceMs;

  /** Fails also if no facts meet the premise. */
  function expectAlways(verdicts: readonly (boolean | undefined)[]): void {
    expect(new Set(verdicts.filter((verdict) => verdict !== undefined))).toEqual(new Set([true]));
  }

  test("every row decides some", () => {
    const rows = all.flatMap(({ view, call }) => [call, ...view.links].map((subject) => decidingRow(subject, view)));
    expect(new Set(rows.filter(Boolean))).toEqual(new Set(Object.keys(EXAMPLES)));
  });

  test("an idle connection causes no probe", () => {
    expectAlways(all.flatMap(({ view }) =>
      view.links.map((link) => {
        if (link.suspicion || link.calls.size > 0 || link.owedMs < Infinity) return undefined;
        return [undefined, "listen", "close"].includes(decide(link, view)?.kind);
      })
    ));
  });

  test("no call waits at a trusted connection that is not being probed", () => {
    expectAlways(all.map(({ view, call }) => {
      const { isTrusted, suspicion, transport, askedMs } = view.current;
      if (!isTrusted || suspicion || transport.isConnected === false || askedMs < Infinity) return undefined;
      return decide(call, view)?.kind === "send";
    }));
  });

  test("no call waits that the only member has just shown that it would serve or refuse", () => {
    expectAlways(all.map(({ view, call }) => {
      const { current } = view;
      const { lastProbe: { outcome, endedMs } } = current;
      if (view.endpoints.length > 1 || call.isFollowing || call.need === "quorum") return undefined;
      if (!current.suspicion || !hasResponded(current) || endedMs < call.sinceMs) return undefined;
      return outcome === "unreachable" ? undefined : decide(call, view)?.kind === "send";
    }));
  });

  test("within two elections, no kind of write goes to a suspect whose probe is late", () => {
    expectAlways(all.map(({ view, call }) => {
      const { current } = view;
      const { suspicion, askedMs, isTrusted, transport, lastProbe } = current;
      if (call.need === "connection" || !suspicion || isTrusted || transport.isInPage) return undefined;
      const sinceMs = Math.min(call.sinceMs, suspicion.sinceMs);
      const action = decide(call, view);
      if (lastProbe.endedMs >= sinceMs || NOW_MS < askedMs + SUSPICION_MS) return undefined;
      return NOW_MS >= sinceMs + 2 * ELECTION_MS ? undefined : action?.kind !== "send" || action.link !== current;
    }));
  });

  test("calls leave a member that may be alive only for a rival that has served twice", () => {
    expectAlways(all.flatMap(({ view }) =>
      view.links.map((link) => {
        const action = decide(link, view);
        const challenge = link.suspicion?.challenge;
        if (action?.kind !== "leave" || link.lastProbe.outcome === "unreachable") return undefined;
        const { lastProbe } = action.link;
        return action.link === challenge?.rival && lastProbe.outcome === "serving" && lastProbe !== challenge.probe;
      })
    ));
  });
});
