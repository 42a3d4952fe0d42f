import type { Caller, CallOptions } from "../caller.ts";
import { Entry } from "../entry.ts";
import { KV } from "../messages/mod.ts";
import { BOOLEAN, CALL } from "../options.ts";
import type { Bytes } from "../range.ts";
import { endingOnClose } from "../watch.ts";
import { type Held, hold, type HoldOptions } from "./held.ts";
import { firstOf, observeLeader } from "./lock.ts";

export interface LeaderOptions extends CallOptions {
  /** If true, `observe` also yields undefined whenever the election has no leader. */
  readonly hasVacancies: boolean;
}

/** A leader election. It uses the same keys as the `concurrency` package of etcd's Go client. */
export interface Election {
  /** Resolves once this client leads; others see `value`. */
  campaign(value: Bytes, options?: HoldOptions): Promise<Held>;
  /** The leader's entry, now and whenever it changes. */
  observe(options?: CallOptions): AsyncGenerator<Entry, void, undefined>;
}

// `ClientElection` is a separate interface because programs implement `Election`, for example as a mock. Adding a
// method to `Election` would break them.

/** The `Election` that a client returns. */
export interface ClientElection extends Election {
  /** The leader's entry, or undefined if there is none. */
  leader(options?: CallOptions): Promise<Entry | undefined>;
  /** Yields the leader's entry now and on each change. With `hasVacancies`, yields undefined if none leads. */
  observe(options: LeaderOptions): AsyncGenerator<Entry | undefined, void, undefined>;
  /** The leader's entry, now and whenever it changes. */
  observe(options?: CallOptions): AsyncGenerator<Entry, void, undefined>;
}

const OBSERVE = CALL.with({ hasVacancies: BOOLEAN });

export function electionOf(caller: Caller, name: string): ClientElection {
  async function* leaders(options: Partial<LeaderOptions>): AsyncGenerator<Entry | undefined, void, undefined> {
    for await (const { kvs } of observeLeader(caller, name, options.signal, options)) yield kvs[0] && new Entry(kvs[0]);
  }
  return {
    campaign: (value, options) => hold(caller, name, value, options),
    async leader(options) {
      CALL.check(options);
      const [leader] = (await caller.call(KV.range, firstOf(name), options)).kvs;
      return leader && new Entry(leader);
    },
    observe(options: Partial<LeaderOptions> = {}) {
      OBSERVE.check(options);
      return endingOnClose(caller, leaders(options)) as AsyncGenerator<Entry, void, undefined>;
    },
  };
}
