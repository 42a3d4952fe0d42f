/** The new members of one trial, and the means to call, measure and judge them. */

import { latin1, utf8 } from "../../../../src/base/bytes.ts";
import { Auth, KV, Maintenance, type StatusResponse } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import type { SimulatedHost } from "../../../harness/simulated_network.ts";
import { Computer, type Process, resultOf, startCommand } from "../../os/mod.ts";
import type { Random } from "../../world/random.ts";
import { prefixRange } from "../clients.ts";
import { DATA_DIRECTORY } from "../machine.ts";
import { AMPLE_SIZE } from "../setup.ts";
import type { Site } from "../site.ts";
import { Connection } from "./connection.ts";

/** A call that waits for nothing takes less. */
export const PROMPT_MS = 400;
const START_MS = 15_000;
/** The smallest volume that has the whole reserve of four WAL segments. */
const VOLUME_SIZE = 5_120_000;

export interface Hardware {
  readonly memoryLimit?: number;
  /** Of a volume of VOLUME_SIZE. Other files take the rest. */
  readonly freeSize?: number;
}

export interface Member {
  readonly computer: Computer;
  readonly args: readonly string[];
  process: Process;
  /** From an address that no other client has. */
  admin: Connection;
}

/** A flag with the value `false` is left out. */
export type Flags = Readonly<Record<string, number | string | boolean>>;

export class Rig {
  readonly site: Site;
  readonly random: Random;
  readonly members: Member[] = [];
  readonly #name: string;
  readonly #hosts = new Map<string, SimulatedHost>();
  readonly #connections: Connection[] = [];

  constructor(site: Site, random: Random, name: string) {
    this.site = site;
    this.random = random;
    this.#name = name;
  }

  /** The connection of the first member's operator. */
  get admin(): Connection {
    return this.members[0].admin;
  }

  /** Starts a cluster with one member for each of `machines`. */
  async start(flags: Flags, machines: readonly Hardware[] = [{}]): Promise<void> {
    this.launch(flags, machines);
    for (const member of this.members) await this.awaitService(member);
  }

  /** As `start`, but does not wait until the members serve. */
  launch(flags: Flags, machines: readonly Hardware[]): void {
    const { site } = this;
    const names = machines.map((_, i) => `trial-${i}`);
    site.tell(() => `TRIAL ${this.#name}: ${JSON.stringify([flags, machines])}`);
    for (const [i, { memoryLimit = AMPLE_SIZE, freeSize }] of machines.entries()) {
      const name = names[i];
      const computer = new Computer(site.cloud, name);
      computer.node = name;
      computer.memoryLimit = memoryLimit;
      if (freeSize === undefined) computer.resizeVolume(AMPLE_SIZE, 0);
      else computer.resizeVolume(VOLUME_SIZE, VOLUME_SIZE - freeSize);
      const args = Object.entries<Flags[string]>({
        ...{
          name,
          "data-dir": DATA_DIRECTORY,
          "initial-cluster": names.map((one) => `${one}=http://${one}:2380`).join(),
        },
        ...{ "listen-client-urls": "http://0.0.0.0:2379", "advertise-client-urls": `http://${name}:2379` },
        ...{ "listen-peer-urls": "http://0.0.0.0:2380", "initial-advertise-peer-urls": `http://${name}:2380` },
        ...{ "heartbeat-interval": 250, "election-timeout": 1250, "snapshot-count": 100 },
        ...{ "snapshot-catchup-entries": 30, "max-request-bytes": 200_000, ...flags },
      }).flatMap(([flag, value]) => value === false ? [] : `--${flag}=${value}`);
      const process = startCommand(computer, args, { isServer: true });
      this.members.push({ computer, args, process, admin: this.connect("operator", { computer }) });
    }
  }

  async restart(member: Member): Promise<void> {
    await this.stop(member);
    this.relaunch(member);
    await this.awaitService(member);
  }

  async stop({ process }: Member, signal = this.random.pick(["SIGTERM", "SIGKILL"])): Promise<void> {
    process.signal(signal);
    await resultOf(process);
  }

  relaunch(member: Member): void {
    member.process = startCommand(member.computer, member.args, { isServer: true });
  }

  /** Cuts the member's power, and launches it on another volume. */
  relaunchOn(member: Member, volume = member.computer.newVolume()): void {
    member.computer.mount(volume);
    this.relaunch(member);
  }

  close(): void {
    const { computers } = this.site.cloud;
    for (const connection of this.#connections) connection.close();
    for (const { computer } of this.members) {
      for (const process of computer.processes) process.signal("SIGKILL");
      computers.splice(computers.indexOf(computer), 1);
    }
  }

  /** Each name of a `client` stands for an address. */
  connect(client: string, member: Pick<Member, "computer"> = this.members[0], firstWindowSize?: number): Connection {
    const { site } = this;
    const host = this.#hosts.get(client) ?? site.cloud.network.host(client, site.lab.time);
    this.#hosts.set(client, host);
    const connection = site.lab.connectingFrom(
      host,
      () => new Connection(site, member.computer.address, firstWindowSize),
    );
    this.#connections.push(connection);
    return connection;
  }

  /** Enables authentication for root, and for users who may use the given prefixes. Resolves to their tokens. */
  async enableUsers<Name extends string>(users: Record<Name, readonly string[]>): Promise<Record<Name, string>> {
    const { admin } = this;
    const all = Object.entries<readonly string[]>({ ...users, root: [] });
    for (const [name, prefixes] of all) {
      await this.served("adding a user", admin.call(Auth.userAdd, { name, password: name }));
      await this.served("adding a role", admin.call(Auth.roleAdd, { name }));
      await this.served("granting a role", admin.call(Auth.userGrantRole, { user: name, role: name }));
      for (const prefix of prefixes) {
        const perm = { permType: 2, ...prefixRange(prefix) };
        await this.served("granting a permission", admin.call(Auth.roleGrantPermission, { name, perm }));
      }
    }
    await this.served("enabling authentication", admin.call(Auth.enable, {}));
    const tokens: Record<string, string> = {};
    for (const [name] of all) {
      tokens[name] = (await this.served("a login", admin.call(Auth.authenticate, { name, password: name }))).token;
    }
    admin.token = tokens.root;
    return tokens;
  }

  status(member = this.members[0]): Promise<StatusResponse> {
    if (member.admin.http2.isEnding) member.admin = this.connect("operator", member);
    return this.served("a status request", member.admin.call(Maintenance.status, {}));
  }

  /** Resolves to a member's whole HTTP response, with its header. */
  async page({ computer }: Member, path: string): Promise<string> {
    const stream = await this.site.lab.network.connect({ host: computer.address, port: 2379 }, Infinity);
    let text = "";
    await new Promise((onClose) => {
      stream.listen({ onData: (bytes) => text += latin1(bytes), onEnd: () => stream.destroy(), onDrain() {}, onClose });
      stream.write(utf8(`GET ${path} HTTP/1.0\r\nHost: trial\r\n\r\n`));
    });
    return text;
  }

  /** Resolves to a function from a metric's name, without `keelson_`, to the sum of its samples. */
  async metrics(member = this.members[0]): Promise<(name: string) => number> {
    const text = await this.page(member, "/metrics");
    this.check(text.includes("\nkeelson_"), `/metrics responds with "${text.slice(0, 80)}"`);
    const own = text.slice(text.indexOf("\nkeelson_"));
    return (name) =>
      own.matchAll(new RegExp(`\nkeelson_${name}(?:{.*})? (.*)`, "g")).reduce(
        (sum, [, value]) => sum + Number(value),
        0,
      );
  }

  /** `text` says what has happened if the promise does not hold. */
  check(holds: boolean, text: string): void {
    if (!holds) this.site.fail("promise", `${this.#name}: ${text}`);
  }

  checkRange(what: string, value: number, low: number, high: number): void {
    const [shown, from, to] = [value, low, high].map((one) => Number(one.toPrecision(4)));
    this.site.tell(() => `${what}: ${shown}, in ${from} to ${to}`);
    this.check(value >= low && value <= high, `${what}: ${shown}, instead of ${from} to ${to}`);
  }

  /** The response of a call that has just begun, and must succeed in time. After an error it never resolves. */
  async served<Response>(what: string, call: Promise<Response | EtcdError>, timeMs = PROMPT_MS): Promise<Response> {
    const startMs = this.site.nowMs;
    const response = await call;
    const tookMs = this.site.nowMs - startMs;
    this.check(tookMs <= timeMs, `${what} takes ${Math.round(tookMs)} ms`);
    if (!(response instanceof EtcdError)) return response;
    this.check(false, `${what} fails: ${response.message}`);
    return new Promise(() => {});
  }

  async refused(what: string, call: Promise<unknown>, text: RegExp): Promise<void> {
    const response = await call;
    const outcome = response instanceof EtcdError ? response.message : "success";
    this.check(text.test(outcome), `${what} ends with "${outcome}", instead of ${text}`);
  }

  async eventually(what: string, timeMs: number, isDone: () => Promise<boolean>): Promise<void> {
    this.check(await this.site.until(timeMs, 250, isDone), `${what} does not happen within ${timeMs} ms`);
  }

  awaitService(member: Member): Promise<void> {
    return this.eventually(`the start of ${member.computer.name}`, START_MS, async () => {
      member.admin.close();
      member.admin = this.connect("operator", member);
      return !(await member.admin.call(KV.range, { key: utf8("key") }) instanceof EtcdError);
    });
  }
}

export function putOf(key: string, valueSize: number): { key: Uint8Array; value: Uint8Array } {
  return { key: utf8(key), value: new Uint8Array(valueSize).fill(1) };
}

export function times<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, i) => make(i));
}
