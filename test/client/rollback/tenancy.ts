/** A simulated cluster with root, and with the user ann, who owns the tenant /teams/red/. */

import { latin1, utf8 } from "../../../src/base/bytes.ts";
import {
  Auth,
  type Init,
  KV,
  type Method,
  Namespaces,
  type NamespaceUpdateRequest,
} from "../../../src/client/messages/mod.ts";
import { prefixRange } from "../../../src/client/mod.ts";
import {
  type Cluster,
  historySource,
  type Plan,
  type PlanOptions,
  planRollback,
} from "../../../src/client/rollback/mod.ts";
import type { MemberOptions } from "../../../src/member/mod.ts";
import { SimulatedCluster } from "../../harness/cluster.ts";
import { methodsOf, simulatedCluster } from "./simulated.ts";

export const RED = "/teams/red/";
const READWRITE = 2;

export type State = Record<string, string>;

/** Keys NAME00, NAME01, ... with values of `size` bytes. */
export function keys(name: string, count: number, size: number): State {
  const key = (index: number) => `${name}${String(index).padStart(2, "0")}`;
  return Object.fromEntries(Array.from({ length: count }, (_, index) => [key(index), "v".repeat(size)]));
}

export class Tenancy {
  readonly members: SimulatedCluster;
  root!: Cluster;
  ann!: Cluster;

  private constructor(members: SimulatedCluster) {
    this.members = members;
  }

  static async start(count: number, options: Partial<MemberOptions> = {}, txnOperationsMax?: number): Promise<Tenancy> {
    const members = await SimulatedCluster.start(count, options);
    const world = new Tenancy(members);
    const { clock } = members;
    // With several members, a follower serves the clients.
    const { running } = members.others(await members.untilLeader())[0] ?? members.machines[0];
    const methods = methodsOf(running, clock, txnOperationsMax);
    world.root = simulatedCluster(methods, clock);
    await world.call(Namespaces.create, { name: utf8("teams"), prefix: utf8("/teams/"), each: true });
    for (const name of ["root", "ann"]) {
      await world.call(Auth.userAdd, { name, password: "secret" });
      await world.call(Auth.roleAdd, { name });
      await world.call(Auth.userGrantRole, { user: name, role: name });
    }
    await world.permit(RED, READWRITE);
    await world.call(Auth.enable, {});
    const logIn = async (name: string) =>
      simulatedCluster(methods, clock, (await world.call(Auth.authenticate, { name, password: "secret" })).token);
    [world.ann, world.root] = [await logIn("ann"), await logIn("root")];
    return world;
  }

  /** Lets time pass until `work` is done. */
  run<Result>(work: Promise<Result>): Promise<Result> {
    return this.members.wait(work);
  }

  /** Calls a method as root. */
  call<Request, Response>(method: Method<Request, Response>, request: Init<Request>): Promise<Response> {
    return this.run(this.root.call(method, request, { isMaintenance: true }));
  }

  permit(prefix: string, permType: number): Promise<unknown> {
    return this.call(Auth.roleGrantPermission, { name: "ann", perm: { ...prefixRange(utf8(prefix)), permType } });
  }

  limit(limits: Init<NamespaceUpdateRequest>): Promise<unknown> {
    return this.call(Namespaces.update, { name: utf8("teams"), ...limits });
  }

  /** Makes `state` all the keys of the prefix, and returns the revision. */
  async set(prefix: string, state: State): Promise<number> {
    await this.call(KV.deleteRange, prefixRange(utf8(prefix)));
    const puts = Object.entries(state).map(([key, value]) =>
      this.root.call(KV.put, { key: utf8(prefix + key), value: utf8(value) }, { isMaintenance: true })
    );
    await this.run(Promise.all(puts));
    const { header } = await this.call(KV.range, { key: utf8(prefix) });
    return Number(header!.revision);
  }

  async state(prefix: string): Promise<State> {
    const { kvs } = await this.call(KV.range, prefixRange(utf8(prefix)));
    return Object.fromEntries(kvs.map(({ key, value }) => [latin1(key).slice(prefix.length), latin1(value)]));
  }

  plan(cluster: Cluster, name: string, revision: number, options: Partial<PlanOptions> = {}): Promise<Plan> {
    const prefix = utf8(name);
    return this.run(planRollback(cluster, historySource(cluster, prefix, revision), { prefix, ...options }));
  }
}
