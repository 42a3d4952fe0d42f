import type { DescMethod, DescMethodBiDiStreaming, DescMethodUnary, DescService } from "@bufbuild/protobuf";
import type { Clock } from "../../io/clock.ts";
import type { Caller, Member } from "../../member/mod.ts";
import { Scheduler } from "../../transport/admission/mod.ts";
import { type Call, type Method, pathOf, type StreamMethod, type UnaryMethod } from "../../transport/rpc/call/mod.ts";
import { calledBy, type ServiceMethod } from "../service.ts";
import type { FrequentHeartbeats } from "../frequent_heartbeats.ts";

/** What a member or a proxy provides to the services that only call other services. */
export interface DerivedHost {
  readonly local: LocalServices;
  readonly clock: Clock;
  /** The member that runs in this process. Undefined in a proxy. */
  readonly member: Member | undefined;
  readonly descriptors: readonly DescService[];
  /** Resolves once a linearizable read could be served. Rejects with an RpcError. */
  readonly checkCluster: (call: Call) => Promise<void>;
  readonly frequent: FrequentHeartbeats;
}

type MethodFor = (caller: Caller) => Method;

/** The methods of this process, for callers inside it. They check permissions, but are not limited or audited again. */
export class LocalServices {
  readonly scheduler: Scheduler;
  /**
   * Whether this process is a member and not a gRPC proxy. A proxy behaves differently: it caches reads, calls the
   * members in turn, and shares watch streams among its clients.
   */
  readonly isMember: boolean;
  readonly #methods: ReadonlyMap<string, MethodFor>;

  static ofMember(methods: readonly ServiceMethod[], clock: Clock): LocalServices {
    return new LocalServices(methods.map((method) => [method.path, (caller) => calledBy(caller, method)]), clock, true);
  }

  /** Makes a gRPC proxy's methods callable in-process. They take the caller's credentials from the call's metadata. */
  static ofProxy(methods: readonly Method[], clock: Clock): LocalServices {
    return new LocalServices(methods.map((method) => [method.path, () => method]), clock, false);
  }

  private constructor(methods: readonly [path: string, MethodFor][], clock: Clock, isMember: boolean) {
    this.scheduler = Scheduler.of(clock);
    this.isMember = isMember;
    this.#methods = new Map(methods);
  }

  unary(rpc: DescMethodUnary, caller: Caller): UnaryMethod {
    const method = this.#methods.get(pathOf(rpc))?.(caller);
    return method?.kind === "unary" ? method : notServed(rpc);
  }

  stream(rpc: DescMethodBiDiStreaming, caller: Caller): StreamMethod {
    const method = this.#methods.get(pathOf(rpc))?.(caller);
    return method?.kind === "bidi_streaming" ? method : notServed(rpc);
  }
}

function notServed(rpc: DescMethod): never {
  throw new Error(`this process does not serve ${pathOf(rpc)}`);
}
