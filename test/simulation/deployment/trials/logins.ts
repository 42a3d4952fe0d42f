/** docs/access-control.md#token-lifetime: a token in use is valid at every member, and one that has ended at none. */

import { utf8 } from "../../../../src/base/bytes.ts";
import { Auth, KeelsonAuth, KV, Maintenance } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import type { Connection } from "./connection.ts";
import { NOTICE_MS } from "./managed.ts";
import { type Member, putOf, type Rig } from "./rig.ts";

const TTL_MS = 40_000;
const KEY = utf8("/key");

export async function logins(rig: Rig): Promise<void> {
  await rig.start({ "auth-token-ttl": TTL_MS / 1000 }, [{}, {}, {}]);
  await rig.enableUsers({ ann: ["/"], bob: ["/"] });
  const trial = new Logins(rig);
  for (let round = 0; round < 4; round++) await trial.round();
}

class Logins {
  readonly #rig: Rig;
  /** The user of each token that must be valid, and why each other one has ended. */
  readonly #live = new Map<string, string>();
  readonly #ended = new Map<string, string>();
  /** A member that stays available in this round. */
  #home: Member;
  #absent: Member | undefined;

  constructor(rig: Rig) {
    this.#rig = rig;
    this.#home = rig.members[0];
  }

  /** One member misses some events. It returns, and all may be killed. */
  async round(): Promise<void> {
    const rig = this.#rig;
    const { random, members } = rig;
    const absent = this.#absent = random.pick(members);
    this.#home = random.pick(members.filter((one) => one !== absent));
    for (const name of ["ann", "bob"]) await this.#logIn(name);
    const bringBack = await this.#takeOut(absent);
    await this.#awaitService(this.#home);
    for (let i = 0; i < 2; i++) await this.#event();
    bringBack();
    await this.#awaitService(absent);
    this.#absent = undefined;
    if (random.chance(0.5)) await this.#judge();
    if (random.chance(0.5)) {
      await this.#event();
      rig.site.tell(() => "all members are killed");
      await Promise.all(members.map((member) => rig.stop(member, "SIGKILL")));
      for (const member of members) rig.relaunch(member);
    }
    await this.#judge();
  }

  async #takeOut(member: Member): Promise<() => void> {
    const rig = this.#rig;
    const { network } = rig.site.cloud;
    const { node } = member.computer;
    const way = rig.random.pick(["stopped", "without power", "cut off"]);
    rig.site.tell(() => `${node} is ${way}`);
    if (way === "cut off") {
      for (const { computer } of rig.members) {
        network.link(node, computer.node).isCut = network.link(computer.node, node).isCut = true;
      }
      return () => network.heal();
    }
    if (way === "stopped") await rig.stop(member);
    else member.computer.losePower();
    return () => rig.relaunch(member);
  }

  async #event(): Promise<void> {
    const rig = this.#rig;
    const root = this.#connect(this.#home, await this.#logIn("root"));
    const name = rig.random.pick(["ann", "bob"]);
    const call = (...args: Parameters<Connection["call"]>) => rig.served(event, root.call(...args), NOTICE_MS);
    const end = (concerns: (user: string) => boolean) => {
      for (const [token, user] of this.#live) if (concerns(user)) this.#end(token, event);
    };
    const checkpoint = async () => {
      let revision = 0n;
      for (let i = 0; i < 150; i++) {
        revision = (await rig.served(event, root.call(KV.put, putOf("/key", 4000)), NOTICE_MS)).header!.revision;
      }
      await call(KV.compact, { revision, physical: true });
      await call(Maintenance.defragment, {});
    };
    const events: Record<string, () => Promise<unknown>> = {
      "a password change": async () => {
        await call(Auth.userChangePassword, { name, password: name });
        end((user) => user === name);
      },
      "the return of a deleted user": async () => {
        await call(Auth.userDelete, { name });
        await call(Auth.userAdd, { name, password: name });
        await call(Auth.userGrantRole, { user: name, role: name });
        end((user) => user === name);
      },
      "disabling authentication": async () => {
        await call(Auth.disable, {});
        await call(Auth.enable, {});
        end(() => true);
      },
      "a new role and a checkpoint": async () => {
        await call(Auth.roleAdd, { name: `role-${rig.site.nowMs}` });
        await checkpoint();
      },
      "a logout": () => this.#logOut(name),
      "a logout and a checkpoint": async () => {
        await this.#logOut(name);
        await checkpoint();
      },
      "a TTL": () => this.#passTtl(),
    };
    const event: string = rig.random.pick(Object.keys(events));
    rig.site.tell(() => `${event} (${name})`);
    await events[event]();
    root.close();
  }

  /** Ends one of the user's tokens. At that moment, each member that is not absent has ended its stream and refuses it. */
  async #logOut(name: string): Promise<void> {
    const rig = this.#rig;
    const older = [...this.#live].find(([, user]) => user === name)?.[0];
    const token = older ?? await this.#logIn(name);
    const own = this.#connect(this.#home, token);
    const present = rig.members.filter((member) => member !== this.#absent);
    for (const member of present) await this.#awaitService(member);
    const connections = present.map((member) => this.#connect(member, token));
    const watches = await Promise.all(connections.map((connection) => connection.watch(KEY)));
    await rig.served("a logout", own.call(KeelsonAuth.logout, {}), NOTICE_MS);
    this.#end(token, "a logout");
    await Promise.all(connections.map(async (connection, index) => {
      const read = connection.call(KV.range, { key: KEY, serializable: true });
      const [watch] = watches[index];
      await rig.refused("a read right after a logout", read, /invalid auth token/);
      await rig.refused("a watch after a logout", Promise.resolve(watch.error ?? {}), /invalid auth token/);
    }));
    for (const connection of [own, ...connections]) connection.close();
  }

  /** Each token is left unused, or only holds a watch, or only reads. */
  async #passTtl(): Promise<void> {
    const rig = this.#rig;
    const readers: Connection[] = [];
    const watchers: Connection[] = [];
    for (const token of [...this.#live.keys()]) {
      const users = rig.random.pick([undefined, readers, watchers]);
      if (users === undefined) this.#end(token, "a TTL without use");
      else users.push(this.#connect(this.#home, token));
    }
    for (const watcher of watchers) await watcher.watch(KEY);
    for (let i = 0; i < 11; i++) {
      for (const reader of readers) await rig.served("a read", reader.call(KV.range, { key: KEY }), NOTICE_MS);
      await rig.site.sleep(TTL_MS / 10);
    }
    for (const connection of [...readers, ...watchers]) connection.close();
  }

  async #judge(): Promise<void> {
    const rig = this.#rig;
    for (const member of rig.members) {
      await this.#awaitService(member);
      const connection = this.#connect(member);
      const { name } = member.computer;
      const read = (token: string) => {
        connection.token = token;
        return connection.call(KV.range, { key: KEY, serializable: true });
      };
      for (const token of this.#live.keys()) await rig.served(`${token}, in use, at ${name}`, read(token), NOTICE_MS);
      for (const [token, cause] of this.#ended) {
        await rig.refused(`${token} at ${name}, after ${cause},`, read(token), /invalid auth token/);
      }
      connection.close();
    }
  }

  #end(token: string, cause: string): void {
    this.#live.delete(token);
    this.#ended.set(token, cause);
  }

  async #logIn(name: string): Promise<string> {
    const connection = this.#connect(this.#home);
    const login = connection.call(Auth.authenticate, { name, password: name });
    const { token } = await this.#rig.served("a login", login, NOTICE_MS);
    connection.close();
    this.#live.set(token, name);
    return token;
  }

  /** A login succeeds only at a member that has caught up. */
  #awaitService(member: Member): Promise<void> {
    return this.#rig.eventually(`a login at ${member.computer.name}`, 2 * NOTICE_MS, async () => {
      const connection = this.#connect(member);
      const response = await connection.call(Auth.authenticate, { name: "root", password: "root" });
      connection.close();
      return !(response instanceof EtcdError);
    });
  }

  #connect(member: Member, token?: string): Connection {
    return Object.assign(this.#rig.connect("client", member), { token });
  }
}
