import { isWildcardHost } from "../../../base/addresses.ts";
import { formatDuration } from "../../../base/text/duration.ts";
import type { Clock, Timer } from "../../../io/clock.ts";
import type { Logger } from "../../../io/log.ts";
import type { ByteStream, ListenAddress, Network, StreamAcceptor, StreamServer } from "../../../io/net.ts";
import { Balancer, type Remote, type ServiceEndpoint } from "./balancer.ts";
import { joinStreams } from "./joined_streams.ts";

/** An endpoint that does not accept a connection within this time is deactivated for a while. */
const GATEWAY_CONNECT_MS = 5000;

export interface TcpGatewayOptions {
  readonly network: Network;
  readonly clock: Clock;
  readonly log: Logger;
  readonly listenAt: ListenAddress;
  /** This list must not be empty. */
  readonly endpoints: readonly ServiceEndpoint[];
  /** How long an endpoint that did not respond gets no connections; then it is tried again. */
  readonly retryDelayMs: number;
  /** The maximum number of client connections. Further ones are closed at once. */
  readonly connectionsMax: number;
  /** Returns a number in [0, 1). */
  random(): number;
}

export class TcpGateway implements StreamAcceptor {
  readonly #options: TcpGatewayOptions;
  readonly #balancer: Balancer;
  #connectionCount = 0;
  #server: StreamServer | undefined;
  #monitor: Timer | undefined;

  private constructor(options: TcpGatewayOptions) {
    this.#options = options;
    this.#balancer = new Balancer(options.endpoints, options.random);
  }

  /** Starts a TCP gateway. If it cannot listen, rejects with an error that has the system's `code`. */
  static async start(options: TcpGatewayOptions): Promise<TcpGateway> {
    const gateway = new TcpGateway(options);
    gateway.#server = await options.network.listen(options.listenAt, gateway);
    gateway.#monitor = options.clock.every(options.retryDelayMs, () => gateway.#tryInactive());
    options.log.info("ready to proxy client requests", {
      endpoints: gateway.#balancer.remotes.map(({ address }) => address),
    });
    return gateway;
  }

  /** The listening address, such as "127.0.0.1:23790", including a port that the system chose. */
  get address(): string {
    return this.#server!.address;
  }

  /** Stops accepting connections. Open ones continue until the process exits. */
  stop(): void {
    this.#server?.close();
    this.#monitor?.cancel();
  }

  admitsConnection(): boolean {
    const { connectionsMax, log } = this.#options;
    if (this.#connectionCount < connectionsMax) {
      this.#connectionCount++;
      return true;
    }
    log.warn("too many connections; closed a new one", { limit: connectionsMax });
    return false;
  }

  onStreamClosed(): void {
    this.#connectionCount--;
  }

  onStream(client: ByteStream): void {
    void this.#serve(client);
  }

  async #serve(client: ByteStream): Promise<void> {
    for (let remote = this.#balancer.pick(); remote !== undefined; remote = this.#balancer.pick()) {
      try {
        return joinStreams(client, await this.#connect(remote), this.#options.clock);
      } catch (error) {
        // If several connections fail at once, only the first failure is logged.
        if (remote.isActive) this.#tell("deactivated endpoint", remote, error);
        remote.isActive = false;
      }
    }
    client.destroy();
  }

  async #connect({ endpoint: { host, port } }: Remote): Promise<ByteStream> {
    // Not every system can dial a wildcard address.
    const target = isWildcardHost(host) ? loopbackOf(host) : host;
    const stream = await this.#options.network.connect({ host: target, port }, GATEWAY_CONNECT_MS);
    // Detect a dead member early, so that the client is disconnected and can connect to another one.
    stream.shortenKeepAlive?.();
    return stream;
  }

  #tryInactive(): void {
    for (const remote of this.#balancer.remotes) if (!remote.isActive) void this.#tryAgain(remote);
  }

  async #tryAgain(remote: Remote): Promise<void> {
    try {
      (await this.#connect(remote)).destroy();
      remote.isActive = true;
      this.#options.log.info("activated", { address: remote.address });
    } catch (error) {
      this.#tell("failed to activate endpoint (stay inactive for another interval)", remote, error);
    }
  }

  #tell(message: string, { address }: Remote, error: unknown): void {
    const { log, retryDelayMs } = this.#options;
    log.warn(message, { address, interval: formatDuration(retryDelayMs), error });
  }
}

function loopbackOf(wildcard: string): string {
  return wildcard.includes(":") ? "::1" : "127.0.0.1";
}
