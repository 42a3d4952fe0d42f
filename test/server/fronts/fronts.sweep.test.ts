/** Real front threads behind a client port, as `auto` starts them on a large machine. */

import { expect, test } from "bun:test";
import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { conditionOf } from "../../../src/base/conditions/condition.ts";
import { newTally } from "../../../src/base/tally.ts";
import { makeConfig, parseArguments, Settings } from "../../../src/config/mod.ts";
import { ClientServer } from "../../../src/http/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { systemNetwork } from "../../../src/io/system/mod.ts";
import type { ProcessLogger } from "../../../src/observability/log/mod.ts";
import type { Sample } from "../../../src/observability/prometheus/mod.ts";
import { Fronts } from "../../../src/server/fronts/mod.ts";
import { openSecurity } from "../../../src/server/security.ts";
import { Budget } from "../../../src/transport/admission/mod.ts";
import type { Security } from "../../../src/transport/tls/mod.ts";
import { Authority } from "../../harness/certificates.ts";
import { until } from "../../harness/until.ts";

const urlFlags = (
  scheme: string,
) => [`--listen-client-urls=${scheme}://127.0.0.1:0`, `--advertise-client-urls=${scheme}://127.0.0.1:1`];

async function open(countMax: number, security?: Security, scheme: "http" | "https" = "http") {
  const flags = new Settings();
  parseArguments([...urlFlags(scheme), ...scheme === "https" ? ["--auto-tls"] : []], flags);
  const { listenClientUrls: urls, budget: settings } = makeConfig(flags);
  const tally = newTally(1);
  const budget = new Budget(settings.bytesMax, settings.limits, tally);
  const common = { urls, httpUrls: [], budget };
  const unused = { log: silentLogger, onHandshakeRefused: undefined };
  const fronts = new Fronts({ ...common, ...unused, settings, tally, security, countMax, isOnDemand: true });
  const server = await ClientServer.open({
    ...common,
    network: systemNetwork,
    security: scheme === "https" ? security : undefined,
    passOn: fronts.tryTake.bind(fronts),
  });
  fronts.tellState({ kind: "waiting", conditions: [conditionOf("OPENING")], metrics: undefined });
  const port = Number(server.addresses[0].address.split(":")[1]);
  const sockets: Socket[] = [];
  return {
    fronts,
    budget,
    sockets,
    /** Opens connections until there are `count`, and returns how many each thread has. */
    async growTo(count: number): Promise<number[]> {
      while (sockets.length < count) sockets.push(connect(port, "127.0.0.1").on("error", () => {}).resume());
      await until(() => budget.connections.used === count, `${count} connections`);
      const [connections] = fronts.metrics();
      return (connections?.value as Sample[] | undefined)?.map(({ value }) => value) ?? [];
    },
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await Promise.all([server.stop(10_000), fronts.stop(10_000)]);
      await fronts.terminate();
      await untilThreadCount(0);
    },
  };
}

async function tlsFiles(isKeyPiped = false) {
  const directory = mkdtempSync(join(tmpdir(), "keelson-fronts-"));
  const [certificate, key] = [join(directory, "server.crt"), join(directory, "server.key")];
  const server = await (await Authority.create("a CA")).issue("server", { names: ["127.0.0.1"] });
  writeFileSync(certificate, server.certificate);
  if (isKeyPiped) {
    execFileSync("mkfifo", [key]);
    spawn("sh", ["-c", 'printf %s "$1" >"$0"', key, server.key]);
  } else {
    writeFileSync(key, server.key);
  }
  const flags = new Settings();
  parseArguments([`--cert-file=${certificate}`, `--key-file=${key}`, ...urlFlags("https")], flags);
  const { client: security } = await openSecurity(makeConfig(flags), silentLogger as ProcessLogger, undefined);
  return { key, security: security!, [Symbol.dispose]: () => rmSync(directory, { recursive: true }) };
}

/** A thread may end between the listing and the read. */
function untilThreadCount(count: number): Promise<boolean> {
  const isFront = (id: string) => readFileSync(`/proc/self/task/${id}/comm`, "utf8").startsWith("front ");
  const hasCount = () => readdirSync("/proc/self/task").filter(isFront).length === count;
  return until(hasCount, `${count} front threads`, { retriesErrors: true, timeoutMs: 30_000 });
}

test("threads start as connections arrive, share them, and end with their member", async () => {
  await using port = await open(2);
  expect([await port.growTo(2), await port.growTo(4), await port.growTo(5)]).toEqual([[], [2], [2, 1]]);
  expect(await port.growTo(22)).toEqual([10, 10]);
  await untilThreadCount(2);
  for (const socket of port.sockets.splice(0)) socket.destroy();
  expect(await port.growTo(0)).toEqual([0, 0]);
  expect([await port.growTo(2), port.budget.accountCount]).toEqual([[0, 0], 1]);
}, 60_000);

test("the first connection of a listener with TLS already goes to a thread", async () => {
  using files = await tlsFiles();
  await using port = await open(2, files.security, "https");
  expect([await port.growTo(1), await port.growTo(3)]).toEqual([[1], [2, 1]]);
}, 60_000);

test("a thread that fails to start ends its connection, and not the process", async () => {
  using files = await tlsFiles();
  const { currentOptions } = files.security;
  const value = { ...currentOptions, keyFile: `${files.key}.no`, contents: {} };
  Object.defineProperty(files.security, "currentOptions", { value });
  await using port = await open(2, files.security);
  await port.growTo(3);
  await until(() => port.sockets.some(({ readableEnded }) => readableEnded), "the end of a connection");
  port.sockets.splice(port.sockets.findIndex(({ readableEnded }) => readableEnded), 1);
  await until(() => port.budget.connections.used === 2, "the count of connections");
  expect(await port.growTo(4)).toEqual([]);
  expect(port.fronts.isStartFailing).toBe(true);
}, 60_000);

const PROBE = "GET /readyz?verbose HTTP/1.1\r\nhost: localhost\r\n\r\n";

/** Sends a probe, which even a member that has not started responds to. Resolves to "" if the connection ends first. */
function probe(socket: Socket): Promise<string> {
  socket.write(PROBE);
  return new Promise((resolve) => socket.once("data", (data) => resolve(`${data}`)).once("close", () => resolve("")));
}

test.each([
  ["missing", (key: string) => renameSync(key, `${key}.away`)],
  ["half written", (key: string) => writeFileSync(key, readFileSync(key).subarray(0, 50))],
])("a thread that starts while the key is %s serves with the last valid one", async (_, spoil) => {
  using files = await tlsFiles();
  await using port = await open(2, files.security);
  spoil(files.key);
  expect(await port.growTo(3)).toEqual([1]);
  expect(await probe(port.sockets[2])).toStartWith("HTTP/1.1 ");
}, 60_000);

test("a change that a starting thread reads first reaches the main thread", async () => {
  using files = await tlsFiles();
  await using port = await open(2, files.security);
  await port.growTo(2);
  const changed = `${readFileSync(files.key)}\n`;
  writeFileSync(files.key, changed);
  expect(await port.growTo(3)).toEqual([1]);
  const keyInUse = () => new TextDecoder().decode(files.security.contents.server!.files[1]);
  await until(() => keyInUse() === changed, "the changed key on the main thread");
}, 60_000);

test("a port without clients reads a changed TLS file", async () => {
  using files = await tlsFiles();
  await using _port = await open(0, files.security);
  files.security.watchFiles();
  const changed = `${readFileSync(files.key)}\n`;
  writeFileSync(files.key, changed);
  const keyInUse = () => new TextDecoder().decode(files.security.contents.server!.files[1]);
  await until(() => keyInUse() === changed, "the changed key").finally(() => files.security.close());
}, 60_000);

test("a thread gets the key that the main thread has read from a pipe", async () => {
  using files = await tlsFiles(true);
  await using port = await open(2, files.security);
  expect(await port.growTo(3)).toEqual([1]);
  expect(await probe(port.sockets[2])).toStartWith("HTTP/1.1 ");
}, 60_000);

test("a stop does not reset a connection that waits for its thread to start", async () => {
  await using port = await open(2);
  await port.growTo(3);
  const [response] = await Promise.all([probe(port.sockets[2]), port.fronts.stop(10_000)]);
  expect(response).toStartWith("HTTP/1.1 ");
}, 60_000);
