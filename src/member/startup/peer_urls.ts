/** Compares lists of peer URLs. As in etcd, a host name equals the address that it resolves to. */
import { hostAndPort } from "../../base/addresses.ts";
import { type Clock, sleep } from "../../io/clock.ts";
import type { Logger } from "../../io/log.ts";
import type { Network } from "../../io/net.ts";

export interface PeerUrlParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly network: Pick<Network, "resolve">;
}

/** The default time limit and the interval for retrying failed DNS lookups (etcd's values). */
const RESOLVE_MS_MAX = 30_000;
const RESOLVE_RETRY_MS = 1000;

/** Matches a URL with a host and a port. Other URLs (Unix sockets) are compared as text. */
const URL_PATTERN = /^(https?):\/\/(\[[^\]/]*\]|[^:/]*):(\d+)$/;

/** Compares lists of peer URLs. All comparisons of one object share one deadline for DNS lookups. */
export class PeerUrlComparison {
  readonly #parts: PeerUrlParts;
  readonly #endMs: number;

  /** Failed DNS lookups are retried for `forMs`. */
  constructor(parts: PeerUrlParts, forMs = RESOLVE_MS_MAX) {
    this.#parts = parts;
    this.#endMs = parts.clock.monotonicMs() + forMs;
  }

  /** Describes how the lists differ, in etcd's words. Returns undefined if they are equal. */
  async difference(a: readonly string[], b: readonly string[]): Promise<string | undefined> {
    if (a.length !== b.length) return `len(${list(a)}) != len(${list(b)})`;
    // Skip the DNS lookup if the URLs are equal as text: the host names of a new cluster may not resolve yet.
    if (firstDifference(sorted(a.map(canonical)), sorted(b.map(canonical))) === undefined) return undefined;
    try {
      const resolvedA = await this.#resolveAll(a);
      return firstDifference(resolvedA, await this.#resolveAll(b));
    } catch (error) {
      return (error as Error).message;
    }
  }

  async #resolveAll(urls: readonly string[]): Promise<string[]> {
    const resolved: string[] = [];
    for (const url of urls) resolved.push(canonical(await this.#resolve(url)));
    return sorted(resolved);
  }

  async #resolve(url: string): Promise<string> {
    const match = URL_PATTERN.exec(url);
    if (match === null || match[2] === "localhost") return url;
    const [, scheme, bracketed, port] = match;
    const host = bracketed.replace(/^\[|\]$/g, "");
    const { network, log } = this.#parts;
    for (;;) {
      try {
        const [address] = await network.resolve(host);
        const resolved = hostAndPort(address, port);
        if (address !== host) {
          log.info("resolved URL Host", { url, "host": `${bracketed}:${port}`, "resolved-addr": resolved });
        }
        return `${scheme}://${resolved}`;
      } catch (error) {
        await this.#waitAfter(url, `${bracketed}:${port}`, error as Error);
      }
    }
  }

  /** Logs a failed DNS lookup, and waits until the next attempt. Throws if the deadline leaves no time for one. */
  async #waitAfter(url: string, host: string, error: Error): Promise<void> {
    const { clock, log } = this.#parts;
    const fields = { url, host, "retry-interval": `${RESOLVE_RETRY_MS / 1000}s`, error };
    log.warn("failed to resolve URL Host", fields);
    if (clock.monotonicMs() + RESOLVE_RETRY_MS >= this.#endMs) {
      log.warn("failed to resolve URL Host; returning", fields);
      throw new Error(`failed to resolve ${JSON.stringify(url)} (${error.message})`);
    }
    await sleep(clock, RESOLVE_RETRY_MS);
  }
}

function firstDifference(a: readonly string[], b: readonly string[]): string | undefined {
  const index = a.findIndex((url, i) => url !== b[i]);
  return index < 0 ? undefined : `resolved urls: ${JSON.stringify(a[index])} != ${JSON.stringify(b[index])}`;
}

/** Normalizes the IPv6 address in a URL, since it can be written in several ways. */
function canonical(url: string): string {
  const match = /^(https?:\/\/)(\[[0-9a-fA-F:.]+\])(:\d+)$/.exec(url);
  if (match === null || !URL.canParse(url)) return url;
  return `${match[1]}${new URL(url).hostname}${match[3]}`;
}

function sorted(texts: readonly string[]): string[] {
  return [...texts].sort();
}

/** Formats a list as Go's %q does. */
function list(texts: readonly string[]): string {
  return `[${texts.map((text) => JSON.stringify(text)).join(" ")}]`;
}
