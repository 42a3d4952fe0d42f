/**
 * A load balancer in TCP mode, such as HAProxy or a Kubernetes Service. Its health checks decide only where new connections
 * go: one that is open stays with its member, whatever becomes of that.
 */

import { latin1, utf8 } from "../../../src/base/bytes.ts";
import type { ByteStream } from "../../../src/io/net.ts";
import { Computer, Process } from "../os/mod.ts";
import { openSocket } from "../os/system.ts";
import type { Random } from "../world/random.ts";
import type { Stage } from "./stage.ts";

const PORT = 2379;
const CONNECT_MS = 5000;

/** They notice a silent member after about 1, 2 and 8 seconds. */
const HEALTH_CHECKS = [
  { pauseMs: 500, timeoutMs: 500, failuresMax: 1 },
  { pauseMs: 400, timeoutMs: 600, failuresMax: 2 },
  { pauseMs: 2000, timeoutMs: 1000, failuresMax: 3 },
];

export class Balancer {
  readonly computer: Computer;
  /** The members that get no new connections, and since when. */
  readonly downSinceMs = new Map<Computer, number>();
  readonly #stage: Stage;
  readonly #process: Process;
  readonly #choose: (members: readonly Computer[]) => Computer;

  constructor(stage: Stage, random: Random) {
    this.#stage = stage;
    this.computer = new Computer(stage.cloud, "balancer");
    const { time, network } = this.#process = new Process(this.computer, [], { isServer: true });
    const check = random.pick(HEALTH_CHECKS);
    const isRoundRobin = random.chance(0.5);
    let count = 0;
    this.#choose = (members) => isRoundRobin ? members[count++ % members.length] : random.pick(members);
    void network.listen({ host: "0.0.0.0", port: PORT }, { onStream: (one) => this.#accept(one), onStreamClosed() {} });
    for (const member of stage.computers) {
      this.downSinceMs.set(member, 0);
      time.run(random.below(check.pauseMs), () => this.#supervise(member, check));
    }
  }

  get url(): string {
    return `http://${this.computer.address}:${PORT}`;
  }

  #accept(client: ByteStream): void {
    const members = this.#stage.computers.filter((member) => !this.downSinceMs.has(member));
    if (members.length === 0) return client.destroy();
    const { name, address } = this.#choose(members);
    this.#stage.coverage.count("connections through the balancer");
    this.#stage.story.tell(() => `balancer: ${client.remoteAddress} goes to ${name}`);
    this.#process.network.connect({ host: address, port: PORT }, CONNECT_MS).then((server) => {
      relay(client, server);
      relay(server, client);
    }, () => client.destroy());
  }

  async #supervise(member: Computer, { pauseMs, timeoutMs, failuresMax }: typeof HEALTH_CHECKS[number]): Promise<void> {
    const stage = this.#stage;
    const link = stage.cloud.network.link(this.computer.node, member.node);
    for (let failureCount = failuresMax;;) {
      // An operator allows for the two round trips to a distant member.
      failureCount = await this.#isReady(member, timeoutMs + 4 * link.delayMaxMs) ? 0 : failureCount + 1;
      const isDown = failureCount >= failuresMax;
      if (isDown !== this.downSinceMs.has(member)) {
        stage.story.tell(() => `balancer: ${member.name} is ${isDown ? "down" : "up"}`);
        if (isDown) this.downSinceMs.set(member, stage.nowMs);
        else this.downSinceMs.delete(member);
      }
      await new Promise<void>((resolve) => this.#process.time.after(pauseMs, resolve));
    }
  }

  async #isReady({ address }: Computer, timeoutMs: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#process.time.after(timeoutMs, resolve);
    let response = "";
    const socket = openSocket({ host: address, port: PORT }, {
      onOpen: () => socket.write(utf8(`GET /readyz HTTP/1.0\r\nHost: ${address}\r\n\r\n`)),
      onData: (bytes) => response += latin1(bytes),
      onClose: () => resolve(),
    });
    await promise;
    timer.cancel();
    socket.destroy();
    return response.split(" ", 2)[1] === "200";
  }
}

/** One direction of a connection. */
function relay(from: ByteStream, to: ByteStream): void {
  from.listen({
    onData: (bytes) => to.write(bytes.slice()) || from.pause(),
    onDrain: () => to.resume(),
    onEnd: () => to.end(),
    onClose: (error) => error && to.destroy(),
  });
}
