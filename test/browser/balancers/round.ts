/** One fault of one member, with clients of every kind behind every balancer. */

import type { Client } from "../../../src/client/mod.ts";
import { delay, until } from "../../harness/until.ts";
import type { Member } from "../../interop/cluster/member.ts";
import type { Kind, Order } from "./agent.ts";
import { type Balancer, BALANCERS, PORT_COUNT, urlOf } from "./balancers.ts";
import { type Deployment, type Fault, gaugeOf } from "./deployment.ts";
import { type Fleet, isPage } from "./fleet.ts";

export const KINDS: readonly Kind[] = ["gRPC", "Connect", "observe", "EventSource"];
/** This is longer than the default TTL plus the election that restarts it. */
const FAULT_MS = 15_000;
const WRITE_INTERVAL_MS = 200;
const WATCHERS = "etcd_debugging_mvcc_watcher_total";

export interface Row {
  readonly balancer: Balancer;
  /** The time from the fault until the balancer has noticed it. */
  readonly noticedMs: number;
  /** For each of `KINDS`, from then until its last client has a write that followed the fault. Infinity: not during the fault. */
  readonly currentMs: readonly number[];
}

export class Round {
  readonly problems: string[] = [];
  readonly #deployment: Deployment;
  readonly #fleet: Fleet;
  readonly #victim: Member;
  readonly #name: string;
  readonly #prefix: string;
  readonly #root: Client;
  readonly #clients: (Order & { readonly balancer: Balancer })[] = [];

  constructor(deployment: Deployment, fleet: Fleet, victim: Member, name: string) {
    this.#deployment = deployment;
    this.#fleet = fleet;
    this.#victim = victim;
    this.#name = name;
    this.#prefix = `config/${name}/`;
    this.#root = deployment.rootAt(deployment.cluster.members.find((member) => member !== victim)!);
  }

  async run(fault: Fault): Promise<Row[]> {
    const { balancers } = this.#deployment;
    const fleet = this.#fleet;
    await this.#placeClients();
    const held = await this.#heldKeys();

    await this.#deployment.inflict(fault, this.#victim);
    const faultMs = Date.now();
    const [, ...noticedMs] = await Promise.all([
      this.#write(),
      ...BALANCERS.map((name) =>
        until(() => balancers.hasNoticed(name, this.#victim) && Date.now(), `${name} notices`)
      ),
    ]);
    await this.#checkCurrent(this.#clients.filter(({ kind }) => fault !== "frozen" || !isPage(kind)));
    const rows = BALANCERS.map((balancer, i) => ({
      balancer,
      noticedMs: noticedMs[i] - faultMs,
      currentMs: KINDS.map((kind) => Math.max(0, this.#currentMs(balancer, kind) - noticedMs[i])),
    }));
    for (const key of held.difference(await this.#heldKeys())) this.problems.push(`${key} has expired`);

    await this.#deployment.heal();
    await this.#checkCurrent(this.#clients);
    await Promise.all([this.#root.close(), ...this.#clients.map((client) => fleet.remove(client))]);
    for (const { id } of this.#clients) {
      this.problems.push(...fleet.reports[id].problems.map((text) => `${id} ${text}`));
    }
    return rows;
  }

  /** Afterwards a client of each kind watches at the victim through each balancer. Those at other members stay too. */
  async #placeClients(): Promise<void> {
    const { cluster, balancers } = this.#deployment;
    const others = cluster.members.filter((member) => member !== this.#victim);
    let count = await this.#watchersAtVictim();
    await balancers.setWeight(others, 0);
    for (const balancer of BALANCERS) {
      for (const kind of KINDS) {
        for (let attempt = 0, before = count; count <= before; attempt++) {
          const index = this.#clients.length;
          const url = urlOf(balancer, kind, index);
          if (index === PORT_COUNT) throw new Error(`${balancer} sends no ${kind} client to ${this.#victim}`);
          // Clients that make three connections each would all watch at the same member of a round robin.
          if (attempt >= 3 && attempt % 2 === 1) await skipOneMember(url);
          const client = {
            id: `${this.#name}-${balancer}-${kind}-${index}`,
            balancer,
            kind,
            url,
            prefix: this.#prefix,
          };
          this.#clients.push(client);
          await this.#fleet.add(client);
          count = await this.#watchersAtVictim();
        }
      }
    }
    await balancers.setWeight(others, 1);
  }

  /** Waits until the members have exactly the watchers of this round. A registration and a lock have one too. */
  #watchersAtVictim(): Promise<number> {
    const { members } = this.#deployment.cluster;
    const expected = this.#clients.reduce((sum, { kind }) => sum + (isPage(kind) ? 1 : 3), 0);
    const look = async () => {
      const counts = await Promise.all(members.map((member) => gaugeOf(member, WATCHERS)));
      return counts.reduce((sum, count) => sum + count) === expected && counts[members.indexOf(this.#victim)];
    };
    return until(look, `${expected} watchers`, { pollMs: 200 });
  }

  /** Writes may fail during an election, but the last one must not. */
  async #write(): Promise<void> {
    for (let i = 0; i < FAULT_MS / WRITE_INTERVAL_MS; i++) {
      this.#root.put(this.#prefix + i, "").catch(() => {});
      await delay(WRITE_INTERVAL_MS);
    }
    await this.#root.put(`${this.#prefix}last`, "");
  }

  async #heldKeys(): Promise<Set<string>> {
    const entries = await this.#root.list(`held/${this.#name}-`);
    return new Set(entries.map(({ key, createRevision }) => `${key}@${createRevision}`));
  }

  async #checkCurrent(clients: readonly Order[]): Promise<void> {
    const entries = await this.#root.list(this.#prefix);
    const { reports } = this.#fleet;
    const behind = () =>
      clients.map(({ id }) => id).filter((id) => entries.some(({ key }) => !reports[id].arrivals[key]));
    await until(() => behind().length === 0, () => `every key reaches ${behind().join(", ")}`, { timeoutMs: FAULT_MS })
      .catch((error) => this.problems.push(error.message));
  }

  #currentMs(balancer: Balancer, kind: Kind): number {
    const clients = this.#clients.filter((client) => client.balancer === balancer && client.kind === kind);
    return Math.max(...clients.map(({ id }) => Math.min(...Object.values(this.#fleet.reports[id].arrivals))));
  }
}

async function skipOneMember(url: string): Promise<void> {
  const options = { keepalive: false, tls: { rejectUnauthorized: false } };
  await fetch(`${url.replace(/\w+\.localhost/, "localhost")}/kv/config/`, options);
}
