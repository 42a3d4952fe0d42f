/** A call has waited long. Only a comparison tells a failed member from a slow request, a slow network or an election. */

import type { Connection } from "./connection.ts";
import { HEAD_START_MS } from "./reach.ts";
import { pause, pauseAwake, unlessAborted } from "../waiting.ts";

/** The suspect gets this many times the latency of a rival. In an overloaded cluster that one is first only by chance. */
const MARGIN = 3;
/** Milliseconds before a second connection to an endpoint. An ordinary election is over by then, and costs no handshake. */
export const GRACE_MS = 2000;
/** Milliseconds between further ones, since a load balancer may not have noticed the failure yet. The interval grows. */
const RECONNECT_MS_MIN = 800, RECONNECT_MS_MAX = 3000;
/** Milliseconds between the probes of a connection that does not serve. */
const PROBE_AGAIN_MS = 500;
/** A new connection needs these for its handshakes and a probe. Opening them faster would only load a slow cluster. */
const CONNECT_ROUND_TRIPS = 4;

/**
 * Resolves to the connection that the calls of `suspect` belong on: itself, one of `others`, or a new one from `connect`. The
 * new ones that lose are closed. Resolves to undefined once no call needs the result.
 */
export async function compare(
  suspect: Connection,
  others: readonly Connection[],
  connect: (count: number) => Connection | undefined,
  closed: AbortSignal,
): Promise<Connection | undefined> {
  const over = new AbortController(), { signal } = over;
  const opened = new Set<Connection>(), { usualLatencyMs } = suspect;
  /** The last result of each probe. Undefined: no response. */
  const results = new Map<Connection, boolean | undefined>();
  let choose: (winner: Connection | undefined) => void;
  const chosen = new Promise<Connection | undefined>((resolve) => choose = resolve);

  const serves = async (connection: Connection) => {
    signal.throwIfAborted();
    const result = await connection.probe().catch(() => undefined);
    if (!opened.has(connection)) results.set(connection, result);
    if (result && connection === suspect) choose(suspect);
    return result;
  };
  const challenge = async (rival: Connection) => {
    const { readCount } = suspect;
    if (!await serves(rival)) return;
    // The first probe may have waited for a handshake or an election, which may also have cured the suspect.
    serves(suspect).catch(() => {});
    if (!await serves(rival)) return;
    await pauseAwake(HEAD_START_MS + MARGIN * Math.max(rival.latencyMs, usualLatencyMs), signal);
    // On a slow link a probe waits behind other requests and responses.
    const isReading = results.get(suspect) !== false && suspect.readCount > readCount;
    choose(isReading ? suspect : rival);
    return !isReading;
  };
  const askSuspect = async () => {
    while (!await serves(suspect) && suspect.isNeeded) {
      // Without a quorum, a member that refuses still serves serializable reads.
      const isLost = results.get(suspect) === undefined && results.size > others.length;
      const refusing = others.find((other) => results.get(other) === false);
      if (isLost && refusing && ![...results.values()].includes(true)) return choose(refusing);
      await pause(PROBE_AGAIN_MS, signal);
    }
    choose(undefined);
  };
  const askOther = async (other: Connection, index: number) => {
    await pauseAwake((index + 1) * Math.max(HEAD_START_MS, 2 * usualLatencyMs), signal);
    while (!await challenge(other)) await pause(PROBE_AGAIN_MS, signal);
  };
  const askNew = async () => {
    const connectMs = CONNECT_ROUND_TRIPS * usualLatencyMs;
    await pauseAwake(Math.max(GRACE_MS, connectMs, 2 * suspect.latencyMs), signal);
    for (let count = 0, rival; (rival = connect(count)) !== undefined; count++) {
      void tryNew(rival);
      const intervalMs = Math.max(connectMs, Math.min(RECONNECT_MS_MAX, RECONNECT_MS_MIN * 1.2 ** count));
      // One that serves is about to decide the comparison.
      do await pauseAwake(intervalMs, signal); while ([...opened].some(({ isTrusted }) => isTrusted));
    }
  };
  const tryNew = async (rival: Connection) => {
    opened.add(rival);
    if (!await challenge(rival).catch(() => false) && opened.delete(rival)) rival.close();
  };

  // They reject when the comparison is over.
  void Promise.allSettled([askSuspect(), ...others.map(askOther), askNew()]);
  const winner = await unlessAborted(chosen, closed).catch(() => undefined);
  over.abort();
  for (const rival of opened) if (rival !== winner) rival.close();
  return winner;
}
