import { serviceDescriptors, withBuiltOnServices } from "../../../api/mod.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { KV } from "../../../client/messages/mod.ts";
import type { Client } from "../../../client/mod.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Logger } from "../../../io/log.ts";
import type { Method } from "../../../transport/rpc/call/mod.ts";
import { ProxyList, type RegistrationOptions } from "./cluster.ts";
import { clusterCheck } from "./health.ts";
import { kvHandlers } from "./kv.ts";
import { Leasing } from "./leasing.ts";
import { KeepAlives } from "./lease.ts";
import { withMessageLog } from "./message_log.ts";
import { Namespace } from "./namespace.ts";
import { RangeCache } from "./range_cache.ts";
import { routedMethods } from "./routes.ts";
import type { Upstream } from "./upstream.ts";
import { WatchService } from "./watch.ts";

export interface GrpcProxyOptions {
  readonly upstream: Upstream;
  /** The client for the proxy's own reads and writes. */
  readonly client: Client;
  readonly clock: Clock;
  readonly log: Logger;
  /** The prefix that is added to every key. It may be empty. */
  readonly namespace: Uint8Array;
  /** The prefix of leasing keys (see leasing.ts). If it is empty, key leasing is off. */
  readonly leasingPrefix?: Uint8Array;
  /** See `KvOptions.isOrdered`. Default: false. */
  readonly isOrdered?: boolean;
  /** Every message is written to the log. Default: false. */
  readonly logsMessages?: boolean;
  /** The address at which clients reach this proxy. If undefined, MemberList returns the cluster's members. */
  readonly advertised: ProxyAddress | undefined;
}

export type ProxyAddress = Omit<RegistrationOptions, "clock" | "log">;

/** The statistics that etcd's proxy also reports, under the same names. */
export interface ProxyStatistics {
  readonly watchersCoalescing: number;
  readonly eventsCoalescing: number;
  readonly cacheKeys: number;
  readonly cacheHits: number;
  readonly cacheMisses: number;
}

export class GrpcProxy {
  /** Every service of a member, for the protocol handlers of `http`. */
  readonly methods: readonly Method[];
  readonly #cache = new RangeCache();
  readonly #watch: WatchService;
  readonly #list: ProxyList | undefined;
  readonly #leasing: Leasing | undefined;

  constructor(options: GrpcProxyOptions) {
    const { upstream, client, clock, log, namespace, advertised, isOrdered = false } = options;
    const names = namespace.length === 0 ? undefined : new Namespace(namespace);
    this.#watch = new WatchService(upstream);
    this.#list = advertised && new ProxyList(client, { ...advertised, clock, log });
    const { leasingPrefix: prefix = EMPTY_BYTES } = options;
    this.#leasing = prefix.length === 0 ? undefined : new Leasing({
      upstream,
      client,
      clock,
      prefix,
      namespace,
      translation: names?.translation(KV.txn.path),
    });
    const kv = kvHandlers({ upstream, cache: this.#cache, isOrdered, leasing: this.#leasing });
    const handlers = { kv, watch: this.#watch, keepAlives: new KeepAlives(upstream), list: this.#list };
    const methods = withBuiltOnServices(routedMethods(upstream, handlers, names), clock, clusterCheck(upstream));
    this.methods = options.logsMessages === true ? withMessageLog(methods, serviceDescriptors, log) : methods;
  }

  get statistics(): ProxyStatistics {
    return {
      watchersCoalescing: this.#watch.sharingCount,
      eventsCoalescing: this.#watch.sharedEventCount,
      cacheKeys: this.#cache.count,
      cacheHits: this.#cache.hitCount,
      cacheMisses: this.#cache.missCount,
    };
  }

  /** Takes this proxy out of the list of proxies, and gives the keys that it owns back. */
  async stop(): Promise<void> {
    await this.#leasing?.stop();
    await this.#list?.stop();
  }
}
