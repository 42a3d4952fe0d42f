/**
 * Unauthenticated clients attack a TLS port: thousands stay silent, and others trickle, damage their records,
 * disconnect halfway, or repeat handshakes without a certificate. Other clients must be served meanwhile, over TLS and
 * in cleartext.
 */
import { writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";
import * as nodeTls from "node:tls";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { delay, until } from "../../harness/until.ts";
import { Bystander } from "../bystander_process.ts";
import { type Case, check, type Context, megabytes } from "../context.ts";
import type { Server } from "../server.ts";

const SILENT = 10_000;
/** The silent connections take 15 to 40 MiB. */
const SILENT_SIZE_MAX = 128 * 2 ** 20;
const TRICKLING = 100;
const DAMAGED = 500;
const CERTIFICATELESS = 500;

export const tls: Case = {
  name: "tls",
  about: "thousands of unfinished handshakes, damaged records, clients without certificates: bounded, others served",
  isTimed: true,
  async run(context) {
    const target = await start(context);
    const told = [
      await fallSilent(context, target),
      ...await Promise.all([trickle(context, target), damage(context, target)]),
      await callWithoutCertificate(target),
    ];
    check((await greet(target)).includes("etcdserver"), "a good client is not served after all that");
    check(target.server.isRunning, "the server has ended");
    return `${told.join("; ")}; the longest call beside them ${await target.bystander.longestMs()} ms`;
  },
};

interface Target {
  readonly server: Server;
  readonly port: number;
  readonly ca: string;
  readonly client: Identity;
  readonly bystander: Bystander;
}

async function start(context: Context): Promise<Target> {
  const authority = await Authority.create("authority");
  const identity = await authority.issue("server", { names: ["127.0.0.1", "localhost"] });
  const file = (name: string, content: string) => {
    writeFileSync(join(context.directory, name), content);
    return join(context.directory, name);
  };
  const [cleartext, port] = [context.takePort(), context.takePort()];
  const urls = `http://127.0.0.1:${cleartext},https://127.0.0.1:${port}`;
  const server = context.server({
    port: cleartext,
    flags: [
      ...["--listen-client-urls", urls, "--advertise-client-urls", urls, "--client-cert-auth"],
      ...["--cert-file", file("server.crt", identity.certificate), "--key-file", file("server.key", identity.key)],
      ...["--trusted-ca-file", file("ca.crt", authority.certificate)],
    ],
  });
  await server.start();
  const bystander = await Bystander.start(context, cleartext);
  return { server, port, ca: authority.certificate, client: await authority.issue("client"), bystander };
}

/** Returns the response to a client with a valid certificate. */
function greet({ port, ca, client }: Target): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = nodeTls.connect({ port, host: "127.0.0.1", ca, cert: client.certificate, key: client.key });
    let answer = "";
    socket.write("GET /version HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    socket.on("data", (bytes) => answer += String(bytes));
    socket.on("error", reject);
    socket.on("close", () => resolve(answer));
  });
}

function open(context: Context, { port }: Target): Promise<Socket> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    context.onEnd(() => void socket.destroy());
    socket.on("error", () => resolve(socket));
    socket.on("connect", () => resolve(socket));
  });
}

async function allClosed(sockets: readonly Socket[], what: string): Promise<void> {
  const openCount = () => sockets.filter(({ closed }) => !closed).length;
  await until(() => openCount() === 0, () => `the end of ${openCount()} ${what}`, { pollMs: 100 });
}

/** GHSA-6vch-q96h-7gc3: an etcd without a timeout for handshakes keeps all of them, until it has no descriptors left. */
async function fallSilent(context: Context, target: Target): Promise<string> {
  const { server } = target;
  const before = server.memory().now;
  server.resetMemoryPeak();
  const sockets: Socket[] = [];
  while (sockets.length < SILENT) {
    sockets.push(...await Promise.all(Array.from({ length: 200 }, () => open(context, target))));
  }
  check((await greet(target)).includes("etcdserver"), "a good client is not served beside the silent ones");
  await allClosed(sockets, "silent connections");
  const size = server.memory().peak - before;
  check(size < SILENT_SIZE_MAX, `${SILENT} silent connections took ${megabytes(size)}`);
  return `${SILENT} silent clients: ${megabytes(size)}`;
}

/** The first message of a real handshake. */
function clientHello({ ca }: Target): Promise<Uint8Array> {
  return new Promise((resolve) => {
    const wire = new Duplex({
      read() {},
      write(bytes: Uint8Array) {
        resolve(new Uint8Array(bytes));
        socket.destroy();
      },
    });
    const socket = nodeTls.connect({ socket: wire, servername: "localhost", ca });
    socket.on("error", () => {});
  });
}

async function trickle(context: Context, target: Target): Promise<string> {
  const hello = await clientHello(target);
  const sockets = await Promise.all(Array.from({ length: TRICKLING }, () => open(context, target)));
  for (let i = 0; i < hello.length && sockets.some(({ closed }) => !closed); i++) {
    for (const socket of sockets) if (!socket.closed) socket.write(hello.subarray(i, i + 1));
    await delay(100);
  }
  await allClosed(sockets, "trickling handshakes");
  return `${TRICKLING} that trickle are closed`;
}

/**
 * Sends handshakes that have one byte changed, are truncated or contain an alert, and invalid records after a valid
 * handshake.
 */
async function damage(context: Context, target: Target): Promise<string> {
  const hello = await clientHello(target);
  const { random } = context;
  const sockets: Socket[] = [];
  for (let i = 0; i < DAMAGED; i++) {
    const socket = await open(context, target);
    const bytes = hello.slice();
    bytes[random.below(bytes.length)]! ^= 1 + random.below(255);
    if (i % 4 === 0) socket.end(bytes.subarray(0, random.below(bytes.length)));
    else socket.write(bytes);
    if (i % 4 === 1) socket.write(Uint8Array.of(0x15, 3, 3, 0, 2, 2, random.below(256)));
    if (i % 4 === 2) socket.write(random.bytes(1 + random.below(2000)));
    sockets.push(socket);
    socket.resume();
  }
  await allClosed(sockets, "damaged handshakes");
  const { ca, client, port } = target;
  for (let i = 0; i < 20; i++) {
    const wire = await open(context, target);
    const socket = nodeTls.connect({
      socket: wire,
      ca,
      cert: client.certificate,
      key: client.key,
      servername: "localhost",
    });
    socket.on("error", () => {});
    await new Promise((resolve) => socket.once("secureConnect", resolve));
    wire.write(Uint8Array.of(0x17, 3, 3, 0, 40, ...random.bytes(40)));
    sockets.push(wire);
  }
  await allClosed(sockets, `damaged connections to port ${port}`);
  return `${sockets.length} damaged ones end alone`;
}

async function callWithoutCertificate({ port, ca }: Target): Promise<string> {
  let refused = 0;
  const call = () =>
    new Promise<void>((resolve) => {
      const socket = nodeTls.connect({ port, host: "127.0.0.1", ca });
      socket.write("GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n");
      socket.on("data", () => resolve());
      socket.on("error", () => {});
      socket.on("close", () => {
        refused++;
        resolve();
      });
    });
  for (let i = 0; i < CERTIFICATELESS; i += 20) await Promise.all(Array.from({ length: 20 }, call));
  check(refused === CERTIFICATELESS, `${CERTIFICATELESS - refused} clients without a certificate were served`);
  return `${refused} without a certificate refused`;
}
