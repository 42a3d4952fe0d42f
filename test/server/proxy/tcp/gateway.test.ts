import { afterEach, expect, test } from "bun:test";
import { connect, createServer, type Server, type Socket } from "node:net";
import type { AddressInfo } from "node:net";
import { systemClock, systemNetwork } from "../../../../src/io/system/mod.ts";
import { TcpGateway, type TcpGatewayOptions } from "../../../../src/server/proxy/tcp/mod.ts";
import { freePorts } from "../../../harness/free_ports.ts";
import { RecordingLog } from "../../../harness/recording_log.ts";

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

async function startMember(serve: (socket: Socket) => void, port = 0): Promise<number> {
  const server: Server = createServer({ allowHalfOpen: true }, serve);
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  cleanups.push(() => server.close());
  return (server.address() as AddressInfo).port;
}

async function startGateway(ports: readonly number[], options: Partial<TcpGatewayOptions> = {}) {
  const log = new RecordingLog();
  const gateway = await TcpGateway.start({
    network: systemNetwork,
    clock: systemClock,
    log,
    listenAt: { host: "127.0.0.1", port: 0 },
    endpoints: ports.map((port) => ({ host: "127.0.0.1", port, priority: 0, weight: 0 })),
    retryDelayMs: 60_000,
    connectionsMax: 100,
    random: () => 0.5,
    ...options,
  });
  cleanups.push(() => gateway.stop());
  return { gateway, log, port: Number(gateway.address.split(":")[1]) };
}

/** Sends `bytes` and the end, and returns all that comes back. */
function exchange(port: number, bytes: Uint8Array | string): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const received: Buffer[] = [];
    const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    socket.on("data", (data) => received.push(Buffer.from(data)));
    socket.on("close", () => resolve(Buffer.concat(received)));
    socket.on("error", reject);
    socket.end(bytes);
  });
}

const echo = (socket: Socket) => void socket.pipe(socket);
/** Nothing listens at this port. */
const CLOSED_PORT = 1;

test("every byte comes through in both directions, however slow the reader is", async () => {
  const member = await startMember(echo);
  const { port } = await startGateway([member]);
  const bytes = new Uint8Array(8_000_000).map((_, index) => index * 7 + (index >> 9));
  expect((await exchange(port, bytes)).equals(bytes)).toBe(true);
});

test("connections go to the members in turn, past those that do not answer", async () => {
  const names = await Promise.all(["a", "b"].map((name) => startMember((socket) => void socket.end(name))));
  const { port, log } = await startGateway([names[0], CLOSED_PORT, names[1]]);
  const answers = [];
  for (let i = 0; i < 6; i++) answers.push(String(await exchange(port, "")));
  expect(answers.filter((answer) => answer === "a").length).toBeGreaterThan(1);
  expect(answers.filter((answer) => answer === "b").length).toBeGreaterThan(1);
  expect(answers).not.toContain("");
  expect(log.with("deactivated endpoint").map(({ fields }) => fields.address)).toEqual([`127.0.0.1:${CLOSED_PORT}`]);
});

test("a member that did not answer is tried again after the delay", async () => {
  const [port] = await freePorts(1);
  const { port: gatewayPort, log } = await startGateway([port], { retryDelayMs: 30 });
  expect(String(await exchange(gatewayPort, ""))).toBe("");
  await startMember((socket) => void socket.end("back"), port);
  while (!log.lines.some(({ message }) => message === "activated")) await Bun.sleep(5);
  expect(String(await exchange(gatewayPort, ""))).toBe("back");
});

test("more connections than allowed are closed at once", async () => {
  const member = await startMember(echo);
  const { port, log } = await startGateway([member], { connectionsMax: 1 });
  const first = connect(port, "127.0.0.1");
  await new Promise((resolve) => first.once("connect", resolve));
  first.write("x");
  await new Promise((resolve) => first.once("data", resolve));
  expect(String(await exchange(port, "").catch(() => ""))).toBe("");
  expect(log.with("too many connections")).toHaveLength(1);
  first.destroy();
});

test.each(["127.0.0.1", "localhost", "0.0.0.0"])("a member is reached at %s", async (host) => {
  const member = await startMember(echo);
  const { port } = await startGateway([], { endpoints: [{ host, port: member, priority: 0, weight: 0 }] });
  expect(String(await exchange(port, "hello"))).toBe("hello");
});
