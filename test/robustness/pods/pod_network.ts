/**
 * A network of pods on a bridge that only this machine is connected to, with a DNS server of its own. The DNS server runs
 * in the test's process, so the test must not block (`spawnSync`) on a program that resolves a name.
 */
import { type Service, startDnsServer } from "../../harness/dns_server.ts";
import { ROOT_USER } from "../../runner/mod.ts";
import { ip, Pod, type PodOptions } from "./pod.ts";

/** What the network needs of a case. The contexts of robustness and interop can both provide it. */
export interface PodContext {
  readonly directory: string;
  /** Runs with different numbers get different bridges and subnets. */
  readonly id: number;
  onEnd(cleanup: () => void | Promise<void>): void;
}

const DNS_PORT = 53;
/** The last byte of the bridge's address. Pods get those below it, in rotation. */
const GATEWAY = 254;

export class PodNetwork {
  /** A records by lower-case name. A change counts from the next query on. */
  readonly hosts: Record<string, string | readonly string[]> = {};
  /** SRV records by lower-case name. */
  readonly services: Record<string, readonly Service[]> = {};
  readonly #context: PodContext;
  readonly #pods = new Set<Pod>();
  #addressCount = 0;

  /** Throws where the machine does not let this process create namespaces. */
  static async start(context: PodContext): Promise<PodNetwork> {
    ROOT_USER.provide();
    const network = new PodNetwork(context);
    const bridge = network.#bridge;
    const removeBridge = () => ip(["link", "del", bridge]).catch(() => {});
    // A run that was killed leaves its bridge behind.
    await removeBridge();
    context.onEnd(removeBridge);
    // Without a fixed hardware address a bridge takes that of a port, and changes it when that pod is deleted.
    await ip(["link", "add", bridge, "address", "02:00:00:00:00:fe", "type", "bridge"]);
    await ip(["addr", "add", `${network.gateway}/24`, "dev", bridge]);
    await ip(["link", "set", bridge, "up"]);
    const dns = await startDnsServer(network.services, { host: network.gateway, port: DNS_PORT, hosts: network.hosts });
    context.onEnd(async () => {
      await Promise.all([...network.#pods].map((pod) => pod.delete()));
      dns.stop();
    });
    return network;
  }

  private constructor(context: PodContext) {
    this.#context = context;
  }

  /** The test's own address on the bridge, and that of the DNS server. */
  get gateway(): string {
    return this.#addressOf(GATEWAY);
  }

  /** A pod with a new address and no process yet. It has no DNS record until the test adds one. */
  async createPod(options: PodOptions): Promise<Pod> {
    for (const pod of this.#pods) if (pod.isDeleted) this.#pods.delete(pod);
    let address: string;
    do address = this.#addressOf(1 + this.#addressCount++ % (GATEWAY - 1)); while (
      [...this.#pods].some((pod) => pod.address === address)
    );
    const link = `p${this.#context.id}-${this.#addressCount}`;
    const place = { address, link, gateway: this.gateway, bridge: this.#bridge, directory: this.#context.directory };
    const pod = await Pod.create(place, options);
    this.#pods.add(pod);
    return pod;
  }

  get #bridge(): string {
    return `pods${this.#context.id}`;
  }

  /** The addresses are in RFC 2544's range for network tests. */
  #addressOf(host: number): string {
    return `198.19.${this.#context.id % 256}.${host}`;
  }
}
