/**
 * The member list that clients of a proxy see: the proxies that have registered themselves under a common prefix, or
 * this one alone. Clients that follow the list thus stay with the proxies.
 */

import { PROXY_REGISTRATION_RETRY_MS, PROXY_SYNC_TIMEOUT_MS } from "./limits.ts";
import type { Client, Entry, Lease, WatchEvent } from "../../../client/mod.ts";
import { Cluster } from "../../../client/messages/mod.ts";
import { type Clock, sleep } from "../../../io/clock.ts";
import type { Logger } from "../../../io/log.ts";
import type { Method } from "../../../transport/rpc/call/mod.ts";

export interface RegistrationOptions {
  /** The key prefix, including the namespace, under which all proxies register. If empty, this proxy does not. */
  readonly prefix: string;
  /** Where clients reach this proxy. */
  readonly address: string;
  /** Seconds after which a proxy that is gone leaves the list. */
  readonly ttl: number;
  /** The name of this machine. */
  readonly hostName: string;
  readonly clock: Clock;
  readonly log: Logger;
}

interface ListedProxy {
  readonly name: string;
  readonly address: string;
}

export class ProxyList {
  readonly #client: Client;
  readonly #options: RegistrationOptions;
  readonly #stopped = new AbortController();
  /** The registered proxies, by the key of their registration. */
  readonly #listed = new Map<string, ListedProxy>();
  #lease: Lease | undefined;

  /** Begins to register this proxy, and to follow the others. */
  constructor(client: Client, options: RegistrationOptions) {
    this.#client = client;
    this.#options = options;
    if (options.prefix === "") return;
    void this.#forever("failed to create a session", () => this.#register());
    void this.#forever("failed to establish endpoint watch", () => this.#follow());
  }

  /** The MemberList method. It returns only names and addresses, without IDs, as etcd's proxy does. */
  get method(): Method {
    return {
      kind: "unary",
      path: Cluster.memberList.path,
      handle: (call) => {
        const { hostName, address } = this.#options;
        const listed = this.#listed.size > 0 ? [...this.#listed.values()] : [{ name: hostName, address }];
        const members = listed.map(({ name, address }) => ({ name, clientURLs: [address] }));
        call.reply(Cluster.memberList.response.encode({ members }));
      },
    };
  }

  /** Deregisters this proxy. If the cluster has no quorum, the entry stays until its lease expires. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#lease?.revoke({ signal: AbortSignal.timeout(PROXY_SYNC_TIMEOUT_MS) }).catch(() => {});
  }

  async #forever(failure: string, action: () => Promise<void>): Promise<void> {
    const { clock, log, prefix } = this.#options;
    while (!this.#stopped.signal.aborted) {
      try {
        await action();
      } catch (error) {
        if (!this.#stopped.signal.aborted) log.warn(failure, { prefix, error });
      }
      await sleep(clock, PROXY_REGISTRATION_RETRY_MS);
    }
  }

  /** Registers this proxy by writing its address to a key with a new lease, and then waits until the lease is lost. */
  async #register(): Promise<void> {
    const { prefix, address, ttl, hostName, log } = this.#options;
    const { signal } = this.#stopped;
    const lease = this.#lease = await this.#client.lease(ttl, { signal });
    try {
      await this.#client.put(`${prefix}/${address}`, registrationText({ name: hostName, address }), { lease, signal });
    } catch (error) {
      // Revoke the lease, which would otherwise renew itself forever. The next attempt grants a new one.
      await lease.revoke().catch(() => {});
      throw error;
    }
    log.info("registered session with lease", { addr: address, "lease-ttl": ttl });
    const { lost } = lease;
    if (!lost.aborted) await new Promise((resolve) => lost.addEventListener("abort", resolve, { once: true }));
    if (signal.aborted) return;
    log.warn("session expired; possible network partition or server restart");
    log.warn("creating a new session to rejoin");
  }

  async #follow(): Promise<void> {
    const { signal } = this.#stopped;
    // Watch from revision 1. If that is compacted, the watch begins with a reset event that has the current entries.
    for await (const event of this.#client.watch(`${this.#options.prefix}/`, { fromRevision: 1, signal })) {
      this.#apply(event);
    }
  }

  #apply(event: WatchEvent): void {
    if (event.type === "delete") this.#listed.delete(event.key);
    else if (event.type === "put") this.#add(event.entry);
    else {
      this.#listed.clear();
      for (const entry of event.entries) this.#add(entry);
    }
  }

  #add(entry: Entry): void {
    const found = readRegistration(entry.text());
    if (found === undefined) this.#options.log.warn("unmarshal endpoint update failed", { key: entry.key });
    else this.#listed.set(entry.key, found);
  }
}

/**
 * Encodes a registration in the format of Go's package naming/endpoints (frozen: etcd's proxies read it, and clients
 * that find proxies by it).
 */
function registrationText({ name, address }: ListedProxy): string {
  return JSON.stringify({ Op: 0, Addr: address, Metadata: JSON.stringify({ name }) });
}

/** Returns undefined for a value that is not a registration, since any client may write under the prefix. */
function readRegistration(text: string): ListedProxy | undefined {
  try {
    const { Addr: address, Metadata: metadata } = JSON.parse(text);
    const { name } = JSON.parse(metadata);
    return typeof address === "string" && typeof name === "string" ? { name, address } : undefined;
  } catch {
    return undefined;
  }
}
