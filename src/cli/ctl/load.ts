/** A load generator: runs concurrent clients, at full speed or at a given rate, and records latencies and errors. */

import { pause } from "../../io/system/clock/mod.ts";
import { type Caller, EtcdError } from "../../client/mod.ts";
import { Latencies } from "./latencies.ts";
import { openCaller, type Session } from "../../connection/mod.ts";

/** This many concurrent calls share one connection, as in a busy application. */
const LOAD_CALLS_PER_CONNECTION = 10;

export interface LoadPlan {
  readonly clientCount: number;
  /** Requests a second, of all clients together. Undefined: as fast as responses come. */
  readonly rate?: number;
  /** The load ends after `requestCount` requests or after `durationMs`, whichever comes first. */
  readonly requestCount?: number;
  readonly durationMs?: number;
  readonly signal: AbortSignal;
}

export class Measured {
  readonly latencies = new Latencies();
  /** The number of errors, by message. */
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

/** Calls `request` repeatedly. An EtcdError is counted, and any other error ends the load. */
export async function runLoad(
  { clientCount, rate, requestCount = Infinity, durationMs = Infinity, signal }: LoadPlan,
  request: (client: number) => Promise<unknown>,
  onResponse: (measured: Measured) => void,
): Promise<Measured> {
  const measured = new Measured();
  const untilMs = performance.now() + durationMs;
  const intervalMs = rate === undefined ? 0 : 1000 / rate;
  let sentCount = 0;
  let dueMs = performance.now();
  const runClient = async (client: number) => {
    while (sentCount < requestCount && !signal.aborted) {
      sentCount++;
      // After a slow period the load catches up with its schedule, but by at most one request per client.
      dueMs = Math.max(dueMs + intervalMs, performance.now() - clientCount * intervalMs);
      const waitMs = dueMs - performance.now();
      if (intervalMs > 0 && waitMs > 0) await pause(waitMs);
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

/** Opens enough connections for `clientCount` clients. They all share the session's auth token. */
export async function openConnections(session: Session, clientCount: number): Promise<readonly Caller[]> {
  const { settings, caller } = session;
  const token = (await caller.headers(session.deadline().signal))[0]?.[1];
  const login = token === undefined ? undefined : { kind: "token", token } as const;
  return Array.from(
    { length: Math.ceil(clientCount / LOAD_CALLS_PER_CONNECTION) },
    () => openCaller({ ...settings, login }),
  );
}
