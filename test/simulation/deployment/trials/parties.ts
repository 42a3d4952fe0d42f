/** Two clients of one member, in each sense that docs/limits.md gives the word: an address, a user or a tenant. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { KV, Namespaces } from "../../../../src/client/messages/mod.ts";
import type { Connection } from "./connection.ts";
import type { Rig } from "./rig.ts";

export type Party = "greedy" | "modest";
export type PartyKind = "address" | "user" | "tenant";

export class Parties {
  readonly kind: PartyKind;
  readonly #rig: Rig;
  #tokens: Partial<Record<Party, string>> = {};
  #connections: Connection[] = [];

  constructor(rig: Rig, kind: PartyKind) {
    this.#rig = rig;
    this.kind = kind;
  }

  async create(): Promise<void> {
    const rig = this.#rig;
    const namespace = { name: utf8("all"), prefix: utf8("/"), each: true };
    rig.site.tell(() => `each client is one ${this.kind}`);
    if (this.kind === "user") this.#tokens = await rig.enableUsers({ greedy: ["/"], modest: ["/"] });
    if (this.kind === "tenant") await rig.served("a new namespace", rig.admin.call(Namespaces.create, namespace));
  }

  /** A connection that has made no call. Users have several addresses, and tenants share theirs. */
  dial(party: Party, firstWindowSize?: number): Connection {
    const host = `host-${this.#connections.length % 3}`;
    const address = { address: party, user: `${party}-${host}`, tenant: host }[this.kind];
    const connection = this.#rig.connect(address, undefined, firstWindowSize);
    connection.token = this.#tokens[party];
    this.#connections.push(connection);
    return connection;
  }

  /** A connection that the member knows as this party's. Some have been the other party's before. */
  async connect(party: Party, firstWindowSize?: number): Promise<Connection> {
    const connection = this.dial(party, firstWindowSize);
    if (this.#rig.random.chance(0.3)) await this.callAs(party === "greedy" ? "modest" : "greedy", connection);
    for (let i = 0; i < 3; i++) await this.callAs(party, connection);
    return connection;
  }

  /** A small call, which must be served at once. */
  async callAs(party: Party, connection: Connection): Promise<void> {
    connection.token = this.#tokens[party];
    await this.#rig.served(`a small call of the ${party} client`, connection.call(KV.range, { key: keyOf(party) }));
  }

  async disconnect(): Promise<void> {
    for (const connection of this.#connections.splice(0)) connection.close();
    await this.#rig.site.sleep(100);
  }
}

export function keyOf(party: Party, name = "key"): Uint8Array {
  return utf8(`/${party}/${name}`);
}
