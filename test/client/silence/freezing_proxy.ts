import type { ByteStream } from "../../../src/io/net.ts";
import { current } from "../../simulation/os/current.ts";

let nextPort = 3000;

/** A TCP proxy in the current simulated process. It can stop forwarding without closing its connections. */
export class FreezingProxy {
  readonly url: string;
  /** While frozen: what waits to be forwarded. */
  #held: (() => void)[] | undefined;

  private constructor(url: string) {
    this.url = url;
  }

  static async start(targetUrl: string): Promise<FreezingProxy> {
    const { network, computer } = current!;
    const target = new URL(targetUrl);
    const port = nextPort++;
    const proxy = new FreezingProxy(`http://${computer.address}:${port}`);
    await network.listen({ host: "0.0.0.0", port }, {
      async onStream(client) {
        const server = await network.connect({ host: target.hostname, port: Number(target.port) }, Infinity);
        proxy.#relay(client, server);
        proxy.#relay(server, client);
      },
      onStreamClosed() {},
    });
    return proxy;
  }

  #relay(from: ByteStream, to: ByteStream): void {
    const forward = (pass: () => void) => void (this.#held === undefined ? pass() : this.#held.push(pass));
    from.listen({
      onData(bytes) {
        const copy = bytes.slice();
        forward(() => to.write(copy));
      },
      onDrain() {},
      onEnd: () => forward(() => to.end()),
      onClose: (error) => error && forward(() => to.destroy()),
    });
  }

  /** Like a paused machine: connections are accepted, and nothing is forwarded until `thaw`. */
  freeze(): void {
    this.#held ??= [];
  }

  get isHolding(): boolean {
    return Boolean(this.#held?.length);
  }

  /** Returns a function that forwards what has been held so far, without what follows it, such as a cancellation. */
  takeHeld(): () => void {
    const held = this.#held!.splice(0);
    return () => held.forEach((pass) => pass());
  }

  thaw(): void {
    for (const pass of this.#held ?? []) pass();
    this.#held = undefined;
  }
}
