/** The resolver that the machines share, such as a Kubernetes cluster's. It keeps every response, also an empty one. */

import type { Site } from "./site.ts";

interface Entry {
  readonly addresses: readonly string[];
  readonly untilMs: number;
}

export class DnsCache {
  readonly #site: Site;
  readonly #entries = new Map<string, Entry>();

  constructor(site: Site) {
    this.#site = site;
  }

  resolve(name: string): readonly string[] {
    const { cloud, episode, coverage, setup, nowMs } = this.#site;
    if (this.#isStale(name)) {
      episode.hadFault = episode.hadWrongDns = true;
      coverage.count("outdated responses of a DNS cache");
    } else if (!(nowMs < (this.#entries.get(name)?.untilMs ?? 0))) {
      this.#entries.set(name, { addresses: cloud.addressesOf(name), untilMs: nowMs + setup.dnsCacheMs });
    }
    return this.#entries.get(name)!.addresses;
  }

  /** Whether an outdated record of another name leads to the machine of this name. */
  mistakes(name: string, address: string): boolean {
    return this.#entries.entries()
      .some(([other, { addresses }]) => other !== name && this.#isStale(other) && addresses.includes(address));
  }

  /** An outdated record is a fault that lasts until the record expires. */
  async awaitExpiry(): Promise<void> {
    while (this.#entries.keys().some((name) => this.#isStale(name))) await this.#site.sleep(1000);
  }

  #isStale(name: string): boolean {
    const { cloud, nowMs } = this.#site;
    const entry = this.#entries.get(name);
    return entry !== undefined && nowMs < entry.untilMs && `${entry.addresses}` !== `${cloud.addressesOf(name)}`;
  }
}
