/** How commands reach a member: its spellings, slow and silent endpoints, and a member that is still starting. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type ListenOptions, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { runTool } from "../cli/tool.ts";
import { freePorts } from "../harness/free_ports.ts";
import { startDoors, startServer, tcpUrl } from "../http/support.ts";

const member = await startServer();
const directory = mkdtempSync(join(tmpdir(), "endpoints-"));
const closers: (() => void)[] = [];
afterAll(async () => {
  for (const close of closers) close();
  rmSync(directory, { recursive: true });
  await member.stop();
});

/** Passes connections on to the member after `delayMs`; without it, never. Resolves to its port. */
async function relay(delayMs: number | undefined, at: ListenOptions = { host: "127.0.0.1", port: 0 }): Promise<number> {
  const own = (socket: Socket) => {
    closers.push(() => socket.destroy());
    return socket.on("error", () => {});
  };
  const server = createServer((socket) => {
    own(socket);
    if (delayMs === undefined) return;
    setTimeout(() => socket.pipe(own(connect(member.port, "127.0.0.1"))).pipe(socket), delayMs);
  });
  closers.push(() => server.close());
  await new Promise<void>((resolve) => server.listen(at, resolve));
  return (server.address() as AddressInfo).port;
}

function put(endpoints: readonly string[], ...flags: string[]) {
  return runTool(["put", "a", "1", "--endpoints", endpoints.join(), ...flags], { program: "keelson" });
}

const PATIENT = ["--command-timeout", "60s"];
const DONE = { code: 0, out: "OK\n", error: "" };

test("every spelling of an endpoint that etcdctl takes reaches the member", async () => {
  const path = join(directory, "member.sock");
  await relay(0, { path });
  const { port } = member;
  const nearby = relative(".", path);
  const spellings = [
    ...[`:${port}`, `http://:${port}`, `HTTP://127.0.0.1:${port}`, `127.0.0.1:00${port}`],
    ...[
      `http://user:secret@127.0.0.1:${port}/v3/?a#b`,
      `unix:${path}`,
      `unix://${path}`,
      `unix:${nearby}`,
      `unix://${nearby}`,
    ],
  ];
  for (const endpoint of spellings) {
    expect([endpoint, await put([endpoint], ...PATIENT)]).toMatchObject([endpoint, DONE]);
  }
});

test("a command waits for a member that is starting", async () => {
  const [port, other] = await freePorts(2);
  const path = join(directory, "late.sock");
  const runs = [[`127.0.0.1:${port}`], [`127.0.0.1:${other}`, `127.0.0.1:${port}`], [`unix://${path}`]]
    .map((endpoints) => put(endpoints, "--dial-timeout", "10ms", ...PATIENT));
  await Bun.sleep(300);
  await Promise.all([relay(0, { host: "127.0.0.1", port }), relay(0, { path })]);
  expect(await Promise.all(runs)).toMatchObject([DONE, DONE, DONE]);
});

test("a slow handshake is not cut off, however many endpoints there are", async () => {
  const endpoints = [await relay(500), await relay(500), await relay(500)].map((port) => `127.0.0.1:${port}`);
  expect(await put(endpoints, "--dial-timeout", "100ms", ...PATIENT)).toMatchObject(DONE);
});

test("a silent endpoint does not hold up the others", async () => {
  const endpoints = [await relay(undefined), member.port].map((port) => `127.0.0.1:${port}`);
  expect(await put(endpoints, "--dial-timeout", "1h", ...PATIENT)).toMatchObject(DONE);
});

test("--command-timeout ends the wait, and each endpoint gets its own reason", async () => {
  const silent = `127.0.0.1:${await relay(undefined)}`;
  const { code, error } = await put(["127.0.0.1:1", silent], "--dial-timeout", "1h", "--command-timeout", "1s");
  expect([code, ...error.split("\n").slice(0, 3)]).toEqual([
    1,
    "Error: context deadline exceeded",
    expect.stringMatching(/^127\.0\.0\.1:1 refuses connections/),
    expect.stringContaining(`${silent} does not respond`),
  ]);
});

test("a command that is sent to an HTTP-only port is told so, and gets no advice about TLS", async () => {
  const [port] = await freePorts(1);
  const doors = await startDoors([], {}, [tcpUrl(0)], [tcpUrl(port)]);
  const { error } = await put([`127.0.0.1:${port}`], "--command-timeout", "200ms").finally(doors.stop);
  expect(error).toContain("serves HTTP but not gRPC");
  expect(error).toContain("--listen-client-urls in --endpoints");
  expect(error).not.toContain("TLS");
});
