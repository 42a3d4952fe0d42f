/** A fixed plaintext address on loopback for a member whose address changes. It adds any mTLS, as a service mesh does. */
import { type AddressInfo, createConnection, createServer, type Socket } from "node:net";
import { connect } from "node:tls";
import { delay } from "../../harness/until.ts";
import type { Context } from "../context.ts";
import { CLIENT_PORT, type Deployment } from "./deployment.ts";

const CONNECT_MS_MAX = 1000;
const RETRY_MS = 100;

export class Sidecar {
  readonly #deployment: Deployment;
  readonly #server = createServer({ noDelay: true }, (socket) => void this.#forward(socket));
  readonly #sockets = new Set<Socket>();
  #index: number;

  static async start(context: Context, deployment: Deployment, index: number): Promise<Sidecar> {
    const sidecar = new Sidecar(deployment, index);
    await new Promise<void>((resolve) => sidecar.#server.listen(0, "127.0.0.1", resolve));
    context.onEnd(() => {
      sidecar.#server.close();
      sidecar.routeTo(index);
    });
    return sidecar;
  }

  private constructor(deployment: Deployment, index: number) {
    this.#deployment = deployment;
    this.#index = index;
  }

  get endpoint(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get index(): number {
    return this.#index;
  }

  /** Closes all connections. New ones go to this member. */
  routeTo(index: number): void {
    this.#index = index;
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Keeps the client waiting until the member accepts: gRPC's back-off after refusals would outlast the faults. */
  async #forward(client: Socket): Promise<void> {
    this.#sockets.add(client);
    client.on("error", () => {}).once("close", () => this.#sockets.delete(client));
    for (; !client.destroyed; await delay(RETRY_MS)) {
      const member = await this.#open().catch(() => undefined);
      if (member === undefined) continue;
      if (client.destroyed) return void member.destroy();
      client.once("close", () => member.destroy());
      member.once("close", () => client.destroy());
      return void client.pipe(member).pipe(client);
    }
  }

  /** Rejects while the certificate has been replaced, and its key not yet. */
  #open(): Promise<Socket | undefined> {
    const host = this.#deployment.addressOf(this.#index);
    if (host === undefined) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const opened = () => {
        clearTimeout(timer);
        resolve(socket.setNoDelay());
      };
      const { ca, cert, key } = this.#deployment.tls;
      const socket: Socket = this.#deployment.isPlaintext
        ? createConnection({ host, port: CLIENT_PORT }, opened)
        : connect({ host, port: CLIENT_PORT, ca, cert, key, ALPNProtocols: ["h2"] }, opened);
      const giveUp = () => {
        socket.destroy();
        resolve(undefined);
      };
      const timer = setTimeout(giveUp, CONNECT_MS_MAX);
      socket.on("error", giveUp);
    });
  }
}
