/**
 * A network namespace and an ext4 file system for each member, so that its links can break and its disk can stall.
 *
 * The rows and cases that use `Machines` need root. `fsfreeze` stalls a disk. nftables drops or resets the packets
 * between members, while clients still reach all of them.
 */
import { executeOrThrow } from "../../processes/execute.ts";
import type { Pod } from "../../robustness/pods/pod.ts";
import { PodNetwork } from "../../robustness/pods/pod_network.ts";
import { SmallDisk } from "../../robustness/small_disk.ts";
import { fromDebian, onPath, type Requirement, ROOT_USER } from "../../runner/mod.ts";
import { type Host, podContextOf } from "./host.ts";
import type { Member, MemberPlan } from "./member.ts";

/** Its file is sparse. */
export const DISK_SIZE: number = 4 * 2 ** 30;
const NFT = fromDebian("nftables", "nft");
/** The rules of nftables for a packet that arrives. A reset must pass, or its sender's connection would stay open. */
const LINK_FAULTS = {
  drop: "drop",
  reset: "tcp flags & rst == 0 reject with tcp reset",
  // Together, these two reset only the end that has accepted a connection. The end that has dialed is never told.
  reset_acceptors: "tcp sport 2380 tcp flags & (syn | rst) == 0 reject with tcp reset",
  hide_resets: "tcp sport 2380 tcp flags & rst != 0 drop",
};

export const MACHINES: readonly Requirement[] = [ROOT_USER, onPath("mkfs.ext4"), onPath("fsfreeze"), NFT];

interface Machine {
  readonly pod: Pod;
  readonly disk: SmallDisk;
}

export class Machines {
  readonly #machines: readonly Machine[];

  static async create(host: Host, count: number): Promise<Machines> {
    const context = podContextOf(host);
    const network = await PodNetwork.start(context);
    const create = async (name: string) => ({
      pod: await network.createPod({ name }),
      disk: await SmallDisk.mount(context, `${name}-disk`, DISK_SIZE, "mkfs.ext4"),
    });
    const machines: Machine[] = [];
    for (let i = 0; i < count; i++) machines.push(await create(`m${i}`));
    return new Machines(machines);
  }

  private constructor(machines: readonly Machine[]) {
    this.#machines = machines;
  }

  /** The plans that put one member on each machine. */
  get plans(): MemberPlan[] {
    return this.#machines.map(({ pod, disk }) => ({
      name: pod.name,
      endpoint: `${pod.address}:2379`,
      peerAddress: `${pod.address}:2380`,
      dataDirectory: `${disk.path}/data`,
      wrapper: [...pod.networkWrapper, ...disk.wrapper],
    }));
  }

  diskOf(member: Member): SmallDisk {
    return this.#machineOf(member).disk;
  }

  /** While `during` runs, the packets between the member and these peers meet the fault. Clients still reach all of them. */
  async cutOff<T>(
    member: Member,
    peers: readonly Member[],
    fault: keyof typeof LINK_FAULTS,
    during: () => Promise<T>,
  ): Promise<T> {
    const others = peers.filter((peer) => peer !== member);
    const table = `fault_${fault}`;
    const atEachEnd = (commandsOf: (senders: string) => string) =>
      Promise.all([member, ...others].map((end) => {
        const senders = (end === member ? others : [member]).map(({ host }) => host).join();
        const [program, ...args] = [...this.#machineOf(end).pod.networkWrapper, NFT.path, commandsOf(senders)];
        return executeOrThrow(program, args);
      }));
    await atEachEnd((senders) =>
      `add table ip ${table}; add chain ip ${table} peers { type filter hook input priority 0; }; ` +
      `add rule ip ${table} peers ip saddr { ${senders} } ${LINK_FAULTS[fault]}`
    );
    return await during().finally(() => atEachEnd(() => `delete table ip ${table}`));
  }

  #machineOf({ host }: Member): Machine {
    return this.#machines.find(({ pod }) => pod.address === host)!;
  }
}
