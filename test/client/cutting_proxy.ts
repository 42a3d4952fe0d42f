import { connect, createServer, type Server, type Socket } from "node:net";
import type { AddressInfo } from "node:net";
import { freePorts } from "../harness/free_ports.ts";

/** Passes connections on to a port of loopback, and cuts or freezes all of them when told to. */
export class CuttingProxy {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** While frozen: what waits to be passed on. */
  #held: (() => void)[] | undefined;
  onFreeze: () => void = () => {};
  /** Called with what a client sends, before it is passed on. */
  onRequest: (bytes: Buffer) => void = () => {};
  /** The port to which new connections are forwarded. */
  targetPort: number;
  acceptedCount = 0;
  closedCount = 0;

  private constructor(targetPort: number) {
    this.targetPort = targetPort;
    this.#server = createServer((client) => {
      this.acceptedCount++;
      client.on("close", () => this.closedCount++);
      client.on("data", (bytes: Buffer) => this.onRequest(bytes));
      const server = connect(this.targetPort, "127.0.0.1");
      for (const [from, to] of [[client, server], [server, client]]) {
        this.#sockets.add(from);
        from.on("data", (bytes) => this.#held === undefined ? to.write(bytes) : this.#held.push(() => to.write(bytes)));
        from.on("error", () => this.#held === undefined && to.destroy());
        from.on("close", () => {
          this.#sockets.delete(from);
          if (this.#held === undefined) to.end();
          else this.#held.push(() => to.end());
        });
      }
    });
  }

  /** Tests close a proxy and start another on its port. The kernel could give an ephemeral port to another socket in between. */
  static async start(targetPort: number, port?: number): Promise<CuttingProxy> {
    const proxy = new CuttingProxy(targetPort);
    port ??= (await freePorts(1))[0];
    await new Promise<void>((resolve) => proxy.#server.listen(port, "127.0.0.1", resolve));
    return proxy;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Like a paused machine: connections are accepted, and nothing is passed on until `thaw`. */
  freeze(): void {
    this.#held ??= [];
    this.onFreeze();
  }

  thaw(): void {
    for (const pass of this.#held ?? []) pass();
    this.#held = undefined;
  }

  close(): void {
    this.cut();
    this.#server.close();
  }
}
