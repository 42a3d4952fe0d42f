/** Choosing among several endpoints: the first one that serves wins, so a silent one costs no timeout (as in RFC 8305). */

import type { Connection } from "./connection.ts";
import { EtcdError, isWrongProtocol } from "../error.ts";
import type { Transport } from "../transport.ts";
import { pause } from "../waiting.ts";

/** Milliseconds of head start that each endpoint has on the next one, unless it fails sooner. */
export const HEAD_START_MS = 150;
/** Milliseconds before an endpoint that has failed is tried again. */
const RECONNECT_MS = 100;

/**
 * Resolves to the first of `endpoints` that serves. One that refuses is chosen only when every other has refused or failed too.
 * Failed ones are tried again for `timeoutMs`, and while another is undecided; the rejection is then an EtcdError that names the
 * failure of each. Probes that lose are completed, so their connections are there for a later failover.
 */
export async function firstServing(
  endpoints: readonly Connection[],
  timeoutMs: number,
  closed: AbortSignal,
): Promise<Connection> {
  const untilMs = performance.now() + timeoutMs;
  const over = new AbortController();
  const signal = AbortSignal.any([closed, over.signal]);
  const failing = new Set<Connection>();
  const probe = async (endpoint: Connection, onFailure: () => void): Promise<Connection> => {
    for (;;) {
      signal.throwIfAborted();
      try {
        if (await Promise.race([endpoint.probe(), whileReading(endpoint, signal)])) return endpoint;
        onFailure();
        failing.add(endpoint);
        await pause(endpoints.length * HEAD_START_MS, signal);
        if (failing.size === endpoints.length) return endpoint;
      } catch (error) {
        onFailure();
        const isOver = failing.add(endpoint).size === endpoints.length && performance.now() >= untilMs;
        if (isOver || isHopeless(error as EtcdError)) throw error;
      }
      await pause(RECONNECT_MS, signal);
    }
  };
  let turn: Promise<void> = Promise.resolve();
  const attempts = endpoints.map((endpoint) => {
    const own = turn;
    let onFailure = () => {};
    const failed = new Promise<void>((resolve) => onFailure = resolve);
    turn = own.then(() => Promise.race([failed, pause(HEAD_START_MS, signal).catch(() => {})]));
    return own.then(() => probe(endpoint, onFailure));
  });
  try {
    return await Promise.any(attempts);
  } catch (error) {
    const errors = (error as AggregateError).errors as Error[];
    const text = failuresText(errors.map(({ message }, index) => [endpoints[index], message]));
    throw new EtcdError("UNAVAILABLE", text, { cause: error, isUnsent: true });
  } finally {
    over.abort();
  }
}

/** On a slow link the response to a probe waits behind a large one. Bulk data that arrives meanwhile is a sign of life. */
async function whileReading(endpoint: Connection, signal: AbortSignal): Promise<boolean> {
  const { isConnected, readCount } = endpoint;
  await pause(0.75 * HEAD_START_MS, signal);
  return isConnected && endpoint.readCount > readCount ? true : new Promise(() => {});
}

/** Each failure with its endpoint. */
export function failuresText(failures: readonly (readonly [Transport, string])[]): string {
  return failures.map(([{ endpoint }, text]) => text.includes(`to ${endpoint} `) ? text : `${endpoint}: ${text}`).join(
    "; ",
  );
}

/** Codes, and in Deno words, of what does not go away by itself: unknown names, certificates. */
const HOPELESS = /^(ENOTFOUND|EACCES|ERR_TLS|ERR_SSL|CERT_|.*CERT|DNS_)|dns error|invalid peer certificate/;

/** Whether trying the same endpoint again is pointless. A missing Unix socket is not: its member may be starting. */
export function isHopeless(error: EtcdError): boolean {
  if (isWrongProtocol(error)) return true;
  if (error.cause instanceof AggregateError) return error.cause.errors.every(isHopeless);
  for (let cause: Error | undefined = error; cause; cause = cause.cause as Error | undefined) {
    if (HOPELESS.test(`${(cause as { code?: unknown }).code} ${cause.message}`)) return true;
  }
  return false;
}
