/** A real stage: the peers' connections with mTLS, and appends to a real WAL. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { concatBytes } from "../../../src/base/bytes.ts";
import { ENTRIES_PROTOCOL } from "../../../src/cluster/peer/mod.ts";
import { makeConfig, parseArguments, Settings } from "../../../src/config/mod.ts";
import { DiskError } from "../../../src/io/disk.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { type ByteStream, type Network, TlsError } from "../../../src/io/net.ts";
import { refusalText } from "../../../src/io/net_error_text.ts";
import { SharedStream, splice, type Stage, StageMemory } from "../../../src/io/stages/mod.ts";
import { systemClock, systemDisk, systemNetwork } from "../../../src/io/system/mod.ts";
import type { Sample } from "../../../src/observability/prometheus/mod.ts";
import { Stages } from "../../../src/server/stages/mod.ts";
import { Wal, WAL_APPEND_JOB } from "../../../src/storage/wal/mod.ts";
import { Security } from "../../../src/transport/tls/mod.ts";
import { Authority, type Identity } from "../../harness/certificates.ts";
import { until } from "../../harness/until.ts";

const MARKED = [ENTRIES_PROTOCOL, "http/1.1"];
const directory = mkdtempSync(join(tmpdir(), "keelson-stages-"));
const stages = new Stages(silentLogger);
const staged = stages.peerNetwork(systemNetwork);
const [authority, foreign] = [await Authority.create("a CA"), await Authority.create("another CA")];
const names = ["127.0.0.1"];
const [own, leaked] = [await authority.issue("member", { names }), await authority.issue("member", { names })];
const crl = await authority.revoke(leaked);
let fileCount = 0;

afterAll(async () => {
  await stages.terminate();
  rmSync(directory, { recursive: true });
});

function fileOf(contents: string | Uint8Array): string {
  const path = join(directory, `${fileCount++}`);
  writeFileSync(path, contents);
  return path;
}

function securityOf(identity: Identity | undefined): Promise<Security> {
  const settings = new Settings();
  parseArguments([
    ...identity ? [`--peer-cert-file=${fileOf(identity.certificate)}`, `--peer-key-file=${fileOf(identity.key)}`] : [],
    `--peer-trusted-ca-file=${fileOf(authority.certificate)}`,
    `--peer-crl-file=${fileOf(crl)}`,
    "--peer-cert-allowed-cn=member",
  ], settings);
  return Security.open(makeConfig(settings).peerSecurity, silentLogger, "peer");
}

async function listen(identity: Identity = own) {
  const tls = (await securityOf(identity)).server({ protocols: ["http/1.1"], allowsCleartext: false });
  const seen = { streams: [] as ByteStream[], refusals: [] as string[], closedCount: 0 };
  const server = await staged.listen(
    { host: "127.0.0.1", port: 0 },
    { onStream: (stream) => seen.streams.push(stream), onStreamClosed: () => seen.closedCount++ },
    { ...tls, refused: (_address, _name, reason) => seen.refusals.push(refusalText(reason)) },
  );
  const at = { host: "127.0.0.1", port: Number(server.address.split(":")[1]) };
  const dial = async (network: Network, identity: Identity | undefined, protocols?: string[]) =>
    await network.connect(at, 20_000, (await securityOf(identity)).client(protocols));
  return { seen, dial, at, [Symbol.dispose]: () => server.close() };
}

function read(stream: ByteStream) {
  const state = { chunks: [] as Uint8Array[], isClosed: false };
  stream.listen({
    onData: (bytes) => state.chunks.push(bytes.slice()),
    onEnd: () => stream.destroy(),
    onDrain() {},
    onClose: () => state.isClosed = true,
  });
  return state;
}

test.each([["a stage", staged], ["the main thread", systemNetwork]])(
  "many megabytes from %s cross a stage unchanged, and both sides learn of the close",
  async (_, network) => {
    using server = await listen();
    const client = await server.dial(network, own, MARKED);
    await until(() => server.seen.streams.length === 1, "the stream");
    const [accepted] = server.seen.streams;
    expect([client instanceof SharedStream, accepted instanceof SharedStream]).toEqual([network === staged, true]);
    expect(accepted.security!.certificates).toHaveLength(1);
    splice(accepted, accepted, () => {});
    const sent = new Uint8Array(20 << 20).map((_, i) => i % 251 + (i >> 16));
    const echo = read(client);
    client.write(sent);
    await until(() => echo.chunks.reduce((sum, { length }) => sum + length, 0) === sent.length, "the echo");
    expect(Bun.hash(concatBytes(echo.chunks))).toBe(Bun.hash(sent));
    accepted.destroy();
    await until(() => echo.isClosed && server.seen.closedCount === 1, "both sides have closed");
  },
);

test("a connection without the mark stays on the main thread", async () => {
  using server = await listen();
  const client = await server.dial(staged, own);
  await until(() => server.seen.streams.length === 1, "the stream");
  expect([client, ...server.seen.streams].some((stream) => stream instanceof SharedStream)).toBe(false);
  client.destroy();
});

const UNTRUSTED: [string, Identity | undefined, RegExp][] = [
  ["of another CA", await foreign.issue("member", { names }), /unknown authority/],
  ["that is revoked", leaked, /revoked/],
  ["with another common name", await authority.issue("stranger", { names }), /authentication failed/],
  ["that has expired", await authority.issue("member", { names, validUntil: new Date(Date.now() - 1000) }), /expired/],
];

test.each([...UNTRUSTED, ["that is missing", undefined, /didn't provide/] as typeof UNTRUSTED[0]])(
  "a stage opens no stream for a client certificate %s",
  async (_, identity, reason) => {
    using server = await listen();
    await server.dial(systemNetwork, identity, MARKED).then(read, () => {});
    await until(() => server.seen.closedCount === 1, "the connection has closed");
    expect(server.seen).toEqual({ streams: [], refusals: [expect.stringMatching(reason)], closedCount: 1 });
  },
);

test.each([...UNTRUSTED, ["for another host", await authority.issue("member", { names: ["a.test"] }), /127.0.0.1/]])(
  "a stage opens no stream to a server with a certificate %s",
  async (_, identity, reason) => {
    using server = await listen(identity as Identity);
    const error = await server.dial(staged, own, MARKED).catch((error) => error);
    expect(error).toBeInstanceOf(TlsError);
    expect(refusalText(error)).toMatch(reason);
  },
);

test("a refused dial keeps its code, by which a member learns that its peer has ended", async () => {
  const server = await listen();
  server[Symbol.dispose]();
  // More dials than the stage takes at a time show that it forgets each.
  for (let i = 0; i < 30; i++) {
    await expect(server.dial(staged, own, MARKED)).rejects.toMatchObject({ code: "ECONNREFUSED" });
  }
  using next = await listen();
  const client = await next.dial(staged, own, MARKED);
  expect(client).toBeInstanceOf(SharedStream);
  client.destroy();
});

test("appends on the stage and on the main thread form one log", async () => {
  const options = { directory: join(directory, "wal"), clock: systemClock, log: silentLogger, segmentSize: 1 << 20 };
  let jobCount = 0;
  const stage: Stage = { takes: () => true, run: (...job) => (jobCount++, stages.log.run(...job)) };
  const probe = await systemDisk.open(fileOf(""), { write: true });
  await until(() => stages.log.takes(probe), "the thread runs");
  await probe.close();
  const wal = await Wal.create(systemDisk, { ...options, metadata: { memberId: 7n, clusterId: 9n }, stage });
  const entries = Array.from({ length: 60 }, (_, i) => {
    return { term: 1, index: i + 1, type: 0, data: new Uint8Array(i % 2 === 0 ? 100_000 : 2000).fill(i) } as const;
  });
  for (const entry of entries) await wal.append({ term: 1, vote: 7n, commit: entry.index }, [entry], true);
  await wal.close();
  const found: unknown[] = [];
  const visitor = { metadata() {}, entry: (one: typeof entries[0]) => found.push({ ...one, data: one.data.slice() }) };
  const opened = await Wal.open(systemDisk, { ...options, from: { index: 0, term: 0 } }, visitor as never);
  await opened.wal.close();
  expect(found).toEqual(entries);
  expect(jobCount).toBeGreaterThan(25);
});

test("a job rejects with the error of its disk", async () => {
  const full = await systemDisk.open("/dev/full", { write: true });
  await until(() => stages.log.takes(full), "the thread runs");
  const input = { position: 0, bufferedSize: 8, crc: 0, entryCount: 0, hardState: undefined };
  const error = await stages.log.run(WAL_APPEND_JOB, input, new StageMemory(64), full).catch((error) => error);
  await full.close();
  expect(error).toBeInstanceOf(DiskError);
  expect(error).toMatchObject({
    code: "ENOSPC",
    path: "/dev/full",
    message: "write /dev/full: no space left on device",
  });
});

test("the metrics have the CPU time of a thread that has worked", () => {
  const [log] = stages.metrics()[0].value as Sample[];
  expect(log.labels).toEqual({ stage: "log" });
  expect(log.value).toBeGreaterThan(0);
});
