/** Many clients that ask at once, as fast as responses come or at a given rate, and what they see of it. */

import { setTimeout as sleep } from "node:timers/promises";
import { type Caller, EtcdError } from "../../client/mod.ts";
import { Latencies } from "./latencies.ts";
import { openCaller, type Session } from "../../connection/mod.ts";

/** Calls of a load that share a connection, as those of a busy client do. */
const LOAD_CALLS_PER_CONNECTION = 10;

export interface LoadPlan {
  readonly clientCount: number;
  /** Requests a second, of all clients together. Undefined: as fast as responses come. */
  readonly rate?: number;
  /** Where the load ends, whichever comes first. */
  readonly requestCount?: number;
  readonly durationMs?: number;
  readonly signal: AbortSignal;
}

export class Measured {
  readonly latencies = new Latencies();
  /** How often each error came. */
  readonly errors = new Map<string, number>();
  readonly #beganMs = performance.now();
  #endedMs: number | undefined;

  get seconds(): number {
    return ((this.#endedMs ?? performance.now()) - this.#beganMs) / 1000;
  }

  get perSecond(): number {
    return this.latencies.count / Math.max(0.001, this.seconds);
  }

  end(): void {
    this.#endedMs = performance.now();
  }
}

/** Calls `request` again and again. Its EtcdErrors are counted; whatever else it throws ends the load. */
export async function runLoad(
  { clientCount, rate, requestCount = Infinity, durationMs = Infinity, signal }: LoadPlan,
  request: (client: number) => Promise<unknown>,
  onResponse: (measured: Measured) => void,
): Promise<Measured> {
  const measured = new Measured();
  const untilMs = performance.now() + durationMs;
  const intervalMs = rate === undefined ? 0 : 1000 / rate;
  let sentCount = 0, dueMs = performance.now();
  const runClient = async (client: number) => {
    while (sentCount < requestCount && !signal.aborted) {
      sentCount++;
      // Requests that a slow server has held up are made up for, but not more than one for each client.
      dueMs = Math.max(dueMs + intervalMs, performance.now() - clientCount * intervalMs);
      const waitMs = dueMs - performance.now();
      if (intervalMs > 0 && waitMs > 0) await sleep(waitMs);
      const beganMs = performance.now();
      if (beganMs >= untilMs || signal.aborted) return;
      try {
        await request(client);
        measured.latencies.add(performance.now() - beganMs);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        measured.errors.set(error.message, (measured.errors.get(error.message) ?? 0) + 1);
      }
      onResponse(measured);
    }
  };
  await Promise.all(Array.from({ length: clientCount }, (_, client) => runClient(client)));
  measured.end();
  return measured;
}

/** Connections for so many clients. The session logs in once for all. */
export async function openConnections(session: Session, clientCount: number): Promise<readonly Caller[]> {
  const { settings, caller } = session;
  const token = (await caller.headers(session.deadline().signal))[0]?.[1];
  const login = token === undefined ? undefined : { kind: "token", token } as const;
  return Array.from(
    { length: Math.ceil(clientCount / LOAD_CALLS_PER_CONNECTION) },
    () => openCaller({ ...settings, login }),
  );
}
