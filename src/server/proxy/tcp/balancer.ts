/** Chooses the endpoint for the next connection: by priority, then by weight (RFC 2782), then round-robin. */

import { hostAndPort } from "../../../base/addresses.ts";

/** Share of the connections that goes to endpoints without weight where others have one (etcd's value). */
const GATEWAY_UNWEIGHTED_SHARE = 0.01;

export interface ServiceEndpoint {
  readonly host: string;
  readonly port: number;
  /** The endpoints with the lowest number get all connections, as long as one of them responds. */
  readonly priority: number;
  /** The share of connections among endpoints of equal priority. With 0 it gets almost none if others have a weight. */
  readonly weight: number;
}

export class Remote {
  readonly endpoint: ServiceEndpoint;
  /** "host:port", with brackets around an IPv6 address. */
  readonly address: string;
  isActive = true;

  constructor(endpoint: ServiceEndpoint) {
    const { host, port } = endpoint;
    this.endpoint = endpoint;
    this.address = hostAndPort(host, port);
  }
}

export class Balancer {
  readonly remotes: readonly Remote[];
  /** Returns a number in [0, 1). */
  readonly #random: () => number;
  #turn = 0;

  constructor(endpoints: readonly ServiceEndpoint[], random: () => number) {
    this.remotes = endpoints.map((endpoint) => new Remote(endpoint));
    this.#random = random;
  }

  /** Returns undefined if no endpoint is active. */
  pick(): Remote | undefined {
    const active = this.remotes.filter((remote) => remote.isActive);
    const priority = Math.min(...active.map(({ endpoint }) => endpoint.priority));
    const best = active.filter(({ endpoint }) => endpoint.priority === priority);
    const weighted = best.filter(({ endpoint }) => endpoint.weight > 0);
    const unweighted = best.filter(({ endpoint }) => endpoint.weight === 0);
    if (weighted.length === 0 || (unweighted.length > 0 && this.#random() < GATEWAY_UNWEIGHTED_SHARE)) {
      return unweighted[this.#turn++ % unweighted.length];
    }
    const total = weighted.reduce((sum, { endpoint }) => sum + endpoint.weight, 0);
    let drawn = this.#random() * total;
    return weighted.find(({ endpoint }) => (drawn -= endpoint.weight) < 0) ?? weighted[0];
  }
}
