/** Byte streams of the real networks, each with a node:net socket at its other end. They are closed after the test. */
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import * as nodeTls from "node:tls";
import type {
  ByteStream,
  ByteStreamListener,
  ListenAddress,
  Network,
  StreamServer,
  TlsClient,
  TlsServer,
} from "../../../../src/io/net.ts";
import { bunNetwork, nodeNetwork } from "../../../../src/io/system/mod.ts";
import { Authority } from "../../../harness/certificates.ts";
import { checkAfterTest } from "../../../harness/held.ts";
import { until } from "../../../harness/until.ts";

export const LOOPBACK = { host: "127.0.0.1", port: 0 };

const authority = await Authority.create("an authority");
const identity = await authority.issue("localhost", { names: ["localhost", "127.0.0.1"] });
const VERSIONS = { versionMin: "1.2", versionMax: "1.3" } as const;

export const TLS_SERVER: TlsServer = {
  allowsCleartext: false,
  requiresCertificate: false,
  protocols: ["h2", "http/1.1"],
  settings: () => ({ ...identity, ...VERSIONS }),
  admit() {},
  refused() {},
};

export const TLS_CLIENT: TlsClient = {
  skipsVerification: false,
  settings: () => ({ caBundle: authority.certificate, ...VERSIONS }),
  admit() {},
};

/** A listener that records its events, and notices if it is called from inside a call to its stream. */
export class Recorder implements ByteStreamListener {
  readonly events: string[] = [];
  text = "";
  error: Error | undefined;
  isCalling = false;

  hear(event: string): void {
    this.events.push(this.isCalling ? `${event} from inside a call` : event);
  }

  onData(bytes: Uint8Array): void {
    const text = new TextDecoder().decode(bytes);
    this.text += text;
    this.hear(`data ${text.length < 20 ? text : text.length}`);
  }

  onEnd(): void {
    this.hear("end");
  }

  onDrain(): void {
    this.hear("drain");
  }

  onClose(error?: Error): void {
    this.error = error;
    this.hear(error === undefined ? "close" : "broken");
  }

  call(action: () => void): void {
    this.isCalling = true;
    action();
    this.isCalling = false;
  }
}

/** A stream of ours and the socket at its other end. */
interface Pair {
  readonly client: Socket;
  readonly stream: ByteStream;
}

interface AcceptedPair extends Pair {
  readonly server: StreamServer;
  closedCount: number;
}

/** The stream is one that a client has opened. */
export async function accept(network: Network, at: ListenAddress = LOOPBACK, tls?: TlsServer): Promise<AcceptedPair> {
  const streams: ByteStream[] = [];
  let closedCount = 0;
  const server = await network.listen(at, {
    onStream: (stream) => streams.push(stream),
    onStreamClosed: () => closedCount++,
  }, tls);
  const to = { port: Number(server.address.split(":").at(-1)), host: "127.0.0.1", allowHalfOpen: true };
  const client = "path" in at
    ? connect(at.path)
    : tls === undefined
    ? connect(to)
    : nodeTls.connect({ ...to, ca: authority.certificate });
  client.on("error", () => {});
  checkAfterTest(() => {
    client.destroy();
    for (const stream of streams) stream.destroy();
    server.close();
  });
  await until(() => streams.length > 0);
  return {
    server,
    client,
    stream: streams[0],
    get closedCount() {
      return closedCount;
    },
  };
}

/** A server of node's, and the sockets that it has accepted. */
export async function nodeServer(
  at: ListenAddress = LOOPBACK,
  hasTls = false,
): Promise<{ server: Server; sockets: Socket[] }> {
  const sockets: Socket[] = [];
  const take = (socket: Socket) => {
    sockets.push(socket);
    socket.on("error", () => {});
  };
  const server = hasTls
    ? nodeTls.createServer({ allowHalfOpen: true, cert: identity.certificate, key: identity.key }, take)
    : createServer({ allowHalfOpen: true }, take);
  await new Promise<void>((resolve) => server.listen(at, resolve));
  checkAfterTest(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { server, sockets };
}

export function portOf(server: Server): number {
  return (server.address() as AddressInfo).port;
}

/** The stream is one that we have opened. */
export async function dial(network: Network, tls?: TlsClient): Promise<Pair> {
  const { server, sockets } = await nodeServer(LOOPBACK, tls !== undefined);
  const stream = await network.connect({ host: "127.0.0.1", port: portOf(server) }, 60_000, tls);
  checkAfterTest(() => stream.destroy());
  await until(() => sockets.length > 0);
  return { client: sockets[0], stream };
}

export function listen(stream: ByteStream): Recorder {
  const recorder = new Recorder();
  stream.listen(recorder);
  return recorder;
}

export const NETWORKS: [string, Network][] = [["Bun's sockets", bunNetwork], ["node:net", nodeNetwork]];
export const PAIRS: [string, () => Promise<Pair>][] = NETWORKS.flatMap(([name, network]) => [
  [`a stream accepted by ${name}`, () => accept(network)],
  [`a stream opened by ${name}`, () => dial(network)],
  [`a stream with TLS accepted by ${name}`, () => accept(network, LOOPBACK, TLS_SERVER)],
  [`a stream with TLS opened by ${name}`, () => dial(network, TLS_CLIENT)],
]);
