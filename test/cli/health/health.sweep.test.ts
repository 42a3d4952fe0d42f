import { afterAll, beforeAll, expect, test } from "bun:test";
import { condition, conditionOf } from "../../../src/base/conditions/condition.ts";
import { ETCD_VERSION, KEELSON_VERSION } from "../../../src/base/version.ts";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { complete } from "../../../src/cli/health/overview.ts";
import { survey } from "../../../src/cli/overview/mod.ts";
import { type Finding, summaryOf } from "../../../src/cluster/membership/mod.ts";
import type { ClientSettings } from "../../../src/connection/mod.ts";
import { ClientServer } from "../../../src/http/mod.ts";
import { systemNetwork } from "../../../src/io/system/mod.ts";
import { SimulatedDisk } from "../../harness/simulated_disk.ts";
import { until } from "../../harness/until.ts";
import { HEALTHY, startServer, tcpUrl, type TestServer } from "../../http/support.ts";
import { runTool } from "../tool.ts";

let server: TestServer;
let directory: string;
beforeAll(async () => {
  server = await startServer();
  directory = mkdtempSync(join(tmpdir(), "doctor-"));
});
afterAll(async () => {
  rmSync(directory, { recursive: true });
  await server.stop();
});

function at(endpoint: string, ...args: string[]) {
  return runTool([...args, "--endpoints", endpoint], { program: "keelson" });
}

test("status shows a cluster on a screen, or as JSON, and its exit code says whether it serves", async () => {
  const endpoint = `127.0.0.1:${server.port}`;
  const { code, out } = await at(endpoint, "status");
  expect([code, out]).toEqual([0, expect.stringMatching(/^Healthy: single member.*\n\n[\s\S]*leader/)]);
  expect(out).toContain(`leader  ${KEELSON_VERSION} `);
  const { serving, members } = JSON.parse((await at(endpoint, "status", "-w", "json")).out);
  expect(members[0]).toMatchObject({ version: ETCD_VERSION, keelsonVersion: KEELSON_VERSION });
  expect([serving, members.length, members[0].isLeader]).toEqual([true, 1, true]);
  expect(await at(endpoint, "status", "-w", "protobuf")).toMatchObject({ code: 4, out: "" });
  expect(await at("127.0.0.1:1", "status", "--dial-timeout", "1s")).toMatchObject({
    code: 1,
    error: expect.stringContaining("127.0.0.1:1 refuses connections"),
  });
});

test("status makes a proposal that changes no revision, and fails if an idle member cannot sync it", async () => {
  let thawed = Promise.resolve();
  const disk = new SimulatedDisk({ seed: 1, latency: () => thawed });
  const idle = await startServer({}, { disk });
  const endpoint = `127.0.0.1:${idle.port}`;
  const position = async () => {
    const [{ Status: status }] = JSON.parse((await at(endpoint, "endpoint", "status", "-w", "json")).out);
    return { index: status.raftIndex, revision: status.header.revision };
  };
  try {
    const { index, revision } = await position();
    expect((await at(endpoint, "status")).code).toBe(0);
    expect(await position()).toEqual({ index: index + 1, revision });
    const frost = Promise.withResolvers<void>();
    thawed = frost.promise;
    const stalled = await at(endpoint, "status", "--command-timeout", "1s");
    frost.resolve();
    expect(stalled).toMatchObject({ code: 1, out: expect.stringMatching(/^Unhealthy: puts fail/) });
    expect((await at(endpoint, "status")).code).toBe(0);
  } finally {
    await idle.stop();
  }
});

test("status makes its proposal even if it reaches only one of three members", async () => {
  let thawed = Promise.resolve();
  const reached = await startServer({}, { disk: new SimulatedDisk({ seed: 1, latency: () => thawed }) });
  const settings: ClientSettings = {
    endpoints: [`127.0.0.1:${reached.port}`],
    dialTimeoutMs: 0,
    commandTimeoutMs: 1000,
    isCommandTimeoutSet: true,
    keepaliveMs: 0,
    keepaliveTimeoutMs: 0,
    requestSizeMax: 0,
    responseSizeMax: 0,
    tls: undefined,
    skipsVerification: false,
    login: undefined,
  };
  const frost = Promise.withResolvers<void>();
  try {
    const { members: [own] } = await survey(settings);
    const others = [1n, 2n].map((id) => ({ ...own, id, name: `m${id}`, response: undefined }));
    const verdict = async () => summaryOf(await complete({ members: [own, ...others] }, settings));
    expect(await verdict()).toMatchObject({ state: "unconfirmed", failsPuts: false });
    thawed = frost.promise;
    expect(await verdict()).toMatchObject({ state: "unhealthy", failsPuts: true });
  } finally {
    frost.resolve();
    await reached.stop();
  }
});

test("status reports a member that says why it waits, without waiting for a long --command-timeout", async () => {
  const waiting = await ClientServer.open({ network: systemNetwork, urls: [tcpUrl(0)], httpUrls: [] });
  try {
    waiting.reportWaiting([conditionOf("OPENING"), condition("OTHER_DATA_KEPT", { members: ["b"] })]);
    const endpoints = `127.0.0.1:${server.port},${waiting.addresses[0].address}`;
    const { code, out } = await at(endpoints, "status", "--command-timeout", "1h");
    expect([code, out]).toEqual([1, expect.stringContaining("other data is kept, but not served, by b")]);
  } finally {
    await waiting.stop(0);
  }
}, 120_000);

test("status and doctor give the codes of a member that does not serve, also if no other can list the members", async () => {
  const waiting = await ClientServer.open({ network: systemNetwork, urls: [tcpUrl(0)], httpUrls: [] });
  try {
    const conditions = [conditionOf("OPENING"), condition("OTHER_DATA_KEPT", { members: ["b"] })];
    waiting.reportWaiting(conditions);
    const endpoint = waiting.addresses[0].address;
    const flags = ["-w", "json", "--command-timeout", "200ms"];
    const [status, doctor] = await Promise.all([["status"], ["doctor", "--data-dir", directory]].map(
      async (command) => JSON.parse((await at(`127.0.0.1:1,${endpoint}`, ...command, ...flags)).out),
    ));
    const findings = [
      { code: "CONFLICT" },
      { code: "ENDPOINT_DOWN", about: "127.0.0.1:1" },
      { code: "OTHER_DATA_KEPT", about: endpoint, facts: { members: ["b"] } },
    ];
    expect(status).toMatchObject({ state: "no_leader", serving: false, conflict: true, members: [], findings });
    expect(status.otherEndpoints[1]).toEqual({ endpoint, conditions });
    expect(doctor.findings.slice(0, 3)).toMatchObject(findings);
  } finally {
    await waiting.stop(0);
  }
});

test("status names why a member closes its connections, and does not blame TLS", async () => {
  const state = "in quarantine";
  const closing = await startServer({
    status: { ...HEALTHY, conditions: () => [conditionOf("QUARANTINED")] },
  });
  closing.server.setOutage({ message: "out of service", details: undefined, unableMs: 0, turnsAway: true });
  try {
    const { out } = await at(`127.0.0.1:${server.port},127.0.0.1:${closing.port}`, "status");
    expect(out).toContain(`is ${state}`);
    expect(out).not.toContain("TLS");
    for (const command of [["status"], ["get", "key"]]) {
      const { code, out, error } = await at(`127.0.0.1:${closing.port}`, ...command, "--command-timeout", "1s");
      expect([code, out + error]).toEqual([1, expect.stringContaining(`is ${state}, and serves no clients`)]);
    }
  } finally {
    await closing.stop();
  }
});

test("doctor looks at members and at this machine, and leaves nothing", async () => {
  // The result depends on the current speed of this machine's disk.
  const { out } = await at(`127.0.0.1:${server.port}`, "doctor", "--data-dir", directory);
  expect(out).toContain("cluster: Healthy");
  expect(out).toContain(`disk of ${directory}: p99 fsync latency`);
  expect(out).not.toMatch(/^ok .* of memory for /m);
  const verbose = await at(`127.0.0.1:${server.port}`, "doctor", "--data-dir", directory, "--verbose");
  expect(verbose.out).not.toContain("passed the checks");
  expect(readdirSync(directory)).toEqual([]);
  const unreached = await at("127.0.0.1:1", "doctor", "--data-dir", directory, "-w", "json", "--dial-timeout", "1s");
  expect(unreached.code).toBe(1);
  const findings: Finding[] = JSON.parse(unreached.out).findings;
  const about = findings.map((finding) => finding.about);
  expect(findings[0]).toMatchObject({ code: "CLUSTER_UNREACHED", remedy: expect.stringContaining("Start one") });
  expect(about).toEqual(expect.arrayContaining(["cluster", "port 2379", "port 2380", "open files"]));
  const nowhere = await at(`127.0.0.1:${server.port}`, "doctor", "--data-dir", join(directory, "nowhere"));
  expect([nowhere.code, nowhere.out]).toEqual([1, expect.stringContaining("is not writable")]);
});

test("status, doctor and namespace get name the namespace that is refused for its share", async () => {
  const small = await startServer({}, { quotaBackendBytes: 1 << 20 });
  const run = (...args: string[]) => at(`127.0.0.1:${small.port}`, ...args);
  try {
    for (const name of ["big", "calm"]) await run("namespace", "create", name, "--prefix", `/${name}/`);
    await run("put", "/calm/a", "1");
    const fill = (index: number) => run("put", `/big/${index}`, "x".repeat(50_000));
    let count = 0;
    while (count < 14) await fill(count++);
    expect((await run("namespace", "get", "big")).error).toBe("");
    let refusal = "";
    while (refusal === "") refusal = (await fill(count++)).error;
    expect(refusal).toContain("namespace share exceeded");

    const said =
      /writes are refused for the share of the cluster's quota.*: big \(\/big\/\) stores [^;]*`compaction \d+`/;
    expect((await run("namespace", "get", "big")).error).toMatch(said);
    expect(await run("status")).toMatchObject({ code: 1, out: expect.stringMatching(said) });
    expect((await run("doctor", "--data-dir", directory)).out).toMatch(said);
    expect((await run("namespace", "get", "calm")).error).toBe("");
    expect((await run("put", "/calm/b", "1")).code).toBe(0);
  } finally {
    await small.stop();
  }
});

test("status fails with a remedy while memory refuses puts, and passes once the limit is raised", async () => {
  let limit = 1e6;
  const small = await startServer({}, { memoryLimit: () => limit });
  const status = () => at(`127.0.0.1:${small.port}`, "status");
  try {
    await until(async () => (await status()).code === 1, "status fails");
    expect((await status()).out).toMatch(/^Unhealthy: full memory on [\s\S]*raise the memory limit/);
    limit = 1e9;
    await until(async () => (await status()).code === 0, "status passes");
  } finally {
    await small.stop();
  }
});

test("a history limit without a retention warns, and status names the tenant that it stops", async () => {
  const own = await startServer();
  const run = (...args: string[]) => at(`127.0.0.1:${own.port}`, ...args);
  try {
    const { error } = await run("namespace", "create", "shop", "--prefix", "/shop/", "--history-bytes", "10");
    expect(error).toContain("no --auto-compaction-retention");
    for (let count = 0; count < 2; count++) await run("put", "/shop/state", "value");
    expect((await run("status")).out).toContain("puts are refused for --history-bytes: /shop/");
  } finally {
    await own.stop();
  }
});
